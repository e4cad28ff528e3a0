// How files come into a composer.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { withExtras } from "../later.tsx";
import { Empty, IconButton } from "../ui/basics.tsx";
import { chooseFiles, touch } from "../ui/files.ts";
import { showMenu } from "../ui/menu.tsx";
import type { Tray } from "./tray.ts";

/** Takes a photo: on a phone with its camera app, elsewhere in a dialog. */
export function takePhoto(facing: "user" | "environment", use: (photos: File[]) => void): void {
  if (touch.matches) void chooseFiles({ accept: "image/*", capture: facing }).then(use);
  else withExtras(({ showCamera }) => showCamera((photo) => use([photo])));
}

export function AttachButton({ tray }: { tray: Tray }) {
  const add = (files: File[]) => tray.add(files);
  function addOriginals(files: File[]) {
    if (files.length > 0 && tray.files.value.length === 0) tray.asFiles.value = true;
    add(files);
  }
  const open = (event: Event) =>
    showMenu(event, t("Attach"), [
      {
        icon: "picture",
        label: t("Photos and videos"),
        run: () => chooseFiles({ accept: "image/*,video/*", multiple: "" }).then(add),
      },
      { icon: "file", label: t("Files"), run: () => chooseFiles({ multiple: "" }).then(addOriginals) },
      { icon: "camera", label: t("Camera"), run: () => takePhoto("environment", add) },
    ]);
  return <IconButton icon="attach" label={t("Attach")} onClick={open} />;
}

/** Returns the files of a paste, but not the picture that office programs add to a text. */
export function pastedFiles(data: DataTransfer | null): File[] {
  const isText = ["text/plain", "text/html"].every((type) => data?.types.includes(type));
  return data && !isText ? [...data.files] : [];
}

const hasFiles = ({ dataTransfer }: DragEvent) => !!dataTransfer?.types.includes("Files");

// Elsewhere on the page, the browser would show a dropped file in place of the chat.
for (const type of ["dragover", "drop"] as const) {
  addEventListener(type, (event) => {
    if (!hasFiles(event) || event.defaultPrevented) return;
    event.preventDefault();
    event.dataTransfer!.dropEffect = "none";
  });
}

/** Accepts files that are dropped on its parent element. */
export function DropZone({ tray }: { tray: Tray }) {
  const zone = useRef<HTMLDivElement>(null!);
  const [isOver, setOver] = useState(false);
  useLayoutEffect(() => {
    const parent = zone.current.parentElement!;
    parent.ondragenter = parent.ondragover = (event) => hasFiles(event) && (event.preventDefault(), setOver(true));
    parent.ondragleave = ({ relatedTarget }) => void (parent.contains(relatedTarget as Node) || setOver(false));
    parent.ondrop = (event) => {
      if (!hasFiles(event)) return;
      event.preventDefault();
      setOver(false);
      const items = [...event.dataTransfer!.items];
      const plain = items.filter((item) => !item.webkitGetAsEntry()?.isDirectory);
      if (plain.length < items.length) toast(t("A folder cannot be sent. Pack it into a ZIP file first."));
      tray.add(plain.flatMap((item) => item.getAsFile() ?? []));
    };
    return () => (parent.ondragenter = parent.ondragover = parent.ondragleave = parent.ondrop = null);
  }, []);
  return (
    <div class="drop" ref={zone} hidden={!isOver}>
      {isOver && (
        <Empty icon="attach" title={t("Drop files here")} text={t("You can add a caption before you send them.")} />
      )}
    </div>
  );
}
