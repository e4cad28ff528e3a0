// Prepares pictures and videos for sending, with the decoders of the browser.
//
// A canvas has only pixels. So a picture that was drawn on one has lost its location and all other
// metadata, and has the right orientation.

import { rgbaToThumbHash } from "thumbhash";
import type { Prepared } from "../files/sender.ts";

/** The longer side of a picture: enough for a large screen, and about 1 MB. */
const PICTURE_SIDE = 2560;
/** The longer side of a preview: a bubble on a screen with two pixels for each point. */
const PREVIEW_SIDE = 640;
const AVATAR_SIDE = 512;
/** The limit of ThumbHash. */
const SKETCH_SIDE = 100;
/** The protocol's limit. */
const PREVIEW_BYTES = 60_000;
/**
 * 10 s: a browser may not load a video while its tab is hidden. It is then sent without a poster.
 */
const POSTER_MS = 10_000;

/** A part of a picture or a frame. */
interface Source {
  readonly image: CanvasImageSource;
  readonly left?: number;
  readonly top?: number;
  readonly width: number;
  readonly height: number;
}

/** Adds the preview, and encodes a picture anew. A file that cannot be decoded stays as it is. */
export async function withPreview(file: Prepared): Promise<Prepared> {
  if (file.kind !== "picture") return withPoster(file).catch(() => file);
  return withBitmap(file.data, (source) => encodeAnew(file, source)).catch(() => ({ ...file, kind: "file" }));
}

/** Returns the middle square of a picture as a small JPEG. */
export function toAvatar(picture: Blob, maxBytes: number): Promise<Blob> {
  return withBitmap(picture, ({ image, width, height }) => {
    const side = Math.min(width, height);
    const square = { image, left: (width - side) / 2, top: (height - side) / 2, width: side, height: side };
    return smallJpeg(square, AVATAR_SIDE, maxBytes);
  });
}

/** The pixels of `picture` must have been counted. */
async function withBitmap<T>(picture: Blob, use: (source: Source) => Promise<T>): Promise<T> {
  const image = await createImageBitmap(picture);
  return use({ image, width: image.width, height: image.height }).finally(() => image.close());
}

async function encodeAnew(file: Prepared, source: Source): Promise<Prepared> {
  const { isOpaque, ...small } = await previewOf(source);
  if (await isPlainAnimation(file)) return { ...file, ...small };
  // JPEG would blur the text of a screenshot.
  const [type, ending] = file.type === "image/png" || !isOpaque ? ["image/png", "png"] : ["image/jpeg", "jpg"];
  const { canvas } = draw(source, PICTURE_SIDE);
  const data = await canvas.convertToBlob({ type, quality: 0.85 });
  const name = `${file.name.replace(/\.\w{1,5}$/, "") || "picture"}.${ending}`;
  return { ...file, ...small, data, name, type, width: canvas.width, height: canvas.height };
}

/** Returns whether a picture may be an animation, and has no EXIF or XMP chunk for a location. */
async function isPlainAnimation({ type, data }: Prepared): Promise<boolean> {
  const [animation, metadata] = [0x02, 0x0c];
  const isExtendedWebp = type === "image/webp" && (await data.slice(12, 16).text()) === "VP8X";
  const [flags = 0] = new Uint8Array(await data.slice(20, 21).arrayBuffer());
  return type === "image/gif" || (isExtendedWebp && (flags & (animation | metadata)) === animation);
}

async function withPoster(file: Prepared): Promise<Prepared> {
  const video = Object.assign(document.createElement("video"), { muted: true, playsInline: true, preload: "auto" });
  const url = URL.createObjectURL(file.data.slice(0, file.data.size, file.type));
  const next = (type: string) =>
    new Promise((resolve, reject) => {
      video.addEventListener(type, resolve);
      video.onerror = AbortSignal.timeout(POSTER_MS).onabort = reject;
    });
  try {
    video.src = url;
    await next("loadedmetadata");
    // A recording may not know its duration.
    const durationMs = Number.isFinite(video.duration) ? Math.round(video.duration * 1000) : 0;
    const { videoWidth: width, videoHeight: height } = video;
    if (width === 0) return { ...file, kind: "audio", durationMs };
    // The first frame is often black.
    video.currentTime = Math.max(0.001, Math.min(0.5, durationMs / 2000));
    await next("seeked");
    const { preview, sketch } = await previewOf({ image: video, width, height });
    return { ...file, preview, sketch, width, height, durationMs };
  } finally {
    video.removeAttribute("src");
    video.load();
    URL.revokeObjectURL(url);
  }
}

async function previewOf(source: Source) {
  const tiny = draw(source, SKETCH_SIDE);
  const { width, height, data } = tiny.getImageData(0, 0, tiny.canvas.width, tiny.canvas.height);
  return {
    preview: await smallJpeg(source, PREVIEW_SIDE, PREVIEW_BYTES),
    sketch: rgbaToThumbHash(width, height, data),
    isOpaque: data.every((value, index) => index % 4 < 3 || value === 255),
  };
}

/** Makes the picture smaller until its JPEG fits. */
async function smallJpeg(source: Source, side: number, maxBytes: number): Promise<Blob> {
  for (; ; side *= 0.75) {
    const jpeg = await draw(source, side, "white").canvas.convertToBlob({ type: "image/jpeg", quality: 0.7 });
    if (jpeg.size <= maxBytes) return jpeg;
  }
}

function draw({ image, left = 0, top = 0, width, height }: Source, side: number, background = "transparent") {
  const scale = (length: number) => Math.max(1, Math.round(length * Math.min(1, side / Math.max(width, height))));
  const size = [scale(width), scale(height)] as const;
  const context = new OffscreenCanvas(...size).getContext("2d")!;
  context.fillStyle = background;
  context.fillRect(0, 0, ...size);
  context.imageSmoothingQuality = "high";
  context.drawImage(image, left, top, width, height, 0, 0, ...size);
  return context;
}
