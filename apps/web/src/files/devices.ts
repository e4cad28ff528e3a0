// The camera and the microphone.

import { useLayoutEffect, useState } from "preact/hooks";
import { t } from "../base/language.ts";

type Device = "camera" | "microphone";

const CONSTRAINTS: Record<Device, MediaStreamConstraints> = {
  camera: { video: { width: { ideal: 1920 }, height: { ideal: 1080 } } },
  microphone: { audio: true },
};

/** Opens a device, and releases it with the component: the browser's recording light goes off. */
export function useDevice(device: Device): { stream?: MediaStream; error?: string } {
  const [state, setState] = useState({});
  useLayoutEffect(() => {
    // Without a secure context, the browser has no `mediaDevices`.
    const opening = (async () => navigator.mediaDevices.getUserMedia(CONSTRAINTS[device]))();
    opening.then(
      (stream) => setState({ stream }),
      (error) => setState({ error: explain(error, device) }),
    );
    const release = (stream: MediaStream) => stream.getTracks().forEach((track) => track.stop());
    return () => void opening.then(release, () => {});
  }, []);
  return state;
}

function explain({ name }: Error, device: Device): string {
  const isCamera = device === "camera";
  if (name === "NotAllowedError") {
    return isCamera
      ? t("Rove may not use the camera. Allow it in the settings of the browser.")
      : t("Rove may not use the microphone. Allow it in the settings of the browser.");
  }
  if (name === "NotFoundError") return isCamera ? t("This device has no camera.") : t("This device has no microphone.");
  return isCamera
    ? t("The camera cannot be used. Another program may be using it.")
    : t("The microphone cannot be used. Another program may be using it.");
}

/** Returns a name with the local time, such as "Photo 2027-03-01 14.05.09.jpg". */
export function nameOfCapture(what: string, ending: string): string {
  return `${what} ${new Date().toLocaleString("sv").replaceAll(":", ".")}.${ending}`;
}
