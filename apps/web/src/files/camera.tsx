// Takes a photo with the camera of a computer.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { t } from "../base/language.ts";
import { attempt } from "../state/errors.ts";
import { Dialog, dismiss, show } from "../ui/dialog.tsx";
import { nameOfCapture, useDevice } from "./devices.ts";

export function showCamera(use: (photo: File) => void): void {
  show(<Camera use={use} />);
}

function Camera({ use }: { use(photo: File): void }) {
  const { stream, error } = useDevice("camera");
  const video = useRef<HTMLVideoElement>(null);
  const shutter = useRef<HTMLButtonElement>(null);
  const [isReady, setReady] = useState(false);
  useLayoutEffect(() => void (stream && (video.current!.srcObject = stream)), [stream]);
  useLayoutEffect(() => void (isReady && shutter.current!.focus()), [isReady]);

  async function shoot() {
    const canvas = new OffscreenCanvas(video.current!.videoWidth, video.current!.videoHeight);
    canvas.getContext("2d")!.drawImage(video.current!, 0, 0);
    dismiss();
    const data = await canvas.convertToBlob({ type: "image/jpeg", quality: 0.92 });
    use(new File([data], nameOfCapture(t("Photo"), "jpg"), { type: data.type }));
  }
  return (
    <Dialog title={t("Camera")}>
      {error ? (
        <p class="error" role="alert">
          {error}
        </p>
      ) : (
        <video
          class="camera"
          ref={video}
          aria-hidden="true"
          autoplay
          muted
          playsInline
          onPlaying={() => setReady(true)}
        />
      )}
      <div class="buttons">
        <button class="button" onClick={dismiss}>
          {t("Cancel")}
        </button>
        <button class="button primary" ref={shutter} disabled={!isReady} onClick={() => attempt(shoot())}>
          {t("Take photo")}
        </button>
      </div>
    </Dialog>
  );
}
