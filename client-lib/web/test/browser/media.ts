// Makes and shows pictures and videos in the page of the tests.

/** A text in the metadata of `photo`. */
export const LOCATION = "48.8584 N 2.2945 E";

/** Returns a JPEG that is red on the left and blue on the right. Its EXIF turns red to the top. */
export async function photo(width: number, height: number): Promise<File> {
  const context = new OffscreenCanvas(width, height).getContext("2d")!;
  for (const [index, colour] of ["red", "blue"].entries()) {
    context.fillStyle = colour;
    context.fillRect((index * width) / 2, 0, width / 2, height);
  }
  const jpeg = await context.canvas.convertToBlob({ type: "image/jpeg" });
  const exif = `Exif\0\0MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0${LOCATION}`;
  return new File([Uint8Array.of(0xff, 0xd8, 0xff, 0xe1, 0, exif.length + 2), exif, jpeg.slice(2)], "lake.jpeg");
}

/** Shows a picture in an `<img>`, and returns its size and whether its top right corner is red. */
export async function look(source: string | Blob): Promise<[width: number, height: number, isRed: boolean]> {
  const image = new Image();
  image.src = source instanceof Blob ? URL.createObjectURL(source) : source;
  await eventOf(image, "load");
  const context = new OffscreenCanvas(1, 1).getContext("2d")!;
  context.drawImage(image, 1 - image.naturalWidth, 0);
  return [image.naturalWidth, image.naturalHeight, context.getImageData(0, 0, 1, 1).data[0]! > 200];
}

/** Records a short WebM of 160 × 120 pixels. */
export async function film(): Promise<Blob> {
  const canvas = Object.assign(document.createElement("canvas"), { width: 160, height: 120 });
  const context = canvas.getContext("2d")!;
  const painter = setInterval(() => {
    context.fillStyle = `rgb(255 ${Math.random() * 99} 0)`;
    context.fillRect(0, 0, 160, 120);
  }, 20);
  const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: "video/webm;codecs=vp8" });
  const parts: Blob[] = [];
  recorder.ondataavailable = ({ data }) => {
    parts.push(data);
    // A header alone is much shorter.
    if (recorder.state === "recording" && new Blob(parts).size > 1_500) recorder.stop();
  };
  recorder.start(50);
  await eventOf(recorder, "stop");
  clearInterval(painter);
  return new Blob(parts);
}

export function eventOf(target: EventTarget, type: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    target.addEventListener(type, resolve);
    target.addEventListener("error", () => reject(new Error(`an error came before the event ${type}`)));
  });
}
