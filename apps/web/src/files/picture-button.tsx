import { useState } from "preact/hooks";
import { t } from "../base/language.ts";
import { attempt } from "../state/errors.ts";
import type { Parent } from "../ui/basics.tsx";
import { chooseFiles } from "../ui/files.ts";
import { Icon } from "../ui/icon.tsx";
import { showMenu } from "../ui/menu.tsx";
import { takePhoto } from "./attach.tsx";

const NO_PICTURE = t("This file is not a picture that Rove can use. Choose a JPEG, PNG, WebP or GIF.");

interface PictureButtonProps extends Parent {
  label: string;
  hasPicture: boolean;
  /** Without a picture, it removes the present one. */
  save(picture?: Blob): Promise<unknown>;
}

/** An avatar that opens a menu to change its picture. */
export function PictureButton({ label, hasPicture, save, children }: PictureButtonProps) {
  const [isBusy, setBusy] = useState(false);
  async function change(picture?: Blob) {
    setBusy(true);
    await attempt(save(picture), picture ? t("Picture changed") : t("Picture removed"), { damaged: NO_PICTURE });
    setBusy(false);
  }
  const use = ([picture]: File[]) => picture && change(picture);
  const open = (event: Event) =>
    showMenu(event, label, [
      { icon: "picture", label: t("Choose a picture"), run: () => chooseFiles({ accept: "image/*" }).then(use) },
      { icon: "camera", label: t("Take a photo"), run: () => takePhoto("user", use) },
      hasPicture && { icon: "trash", label: t("Remove picture"), run: () => change(), isDangerous: true },
    ]);
  return (
    <button class="picture-button" aria-label={label} title={label} aria-busy={isBusy} onClick={open}>
      {children}
      <span class="disc">
        <Icon name="camera" />
      </span>
    </button>
  );
}
