// Prepares pictures and videos for sending, with the decoders of the browser.
//
// The core removes the location of a picture, and decides whether it is encoded anew. A canvas has
// only one frame with 8 bits, so only ordinary photos and previews are drawn on one.

import { rgbaToThumbHash } from "thumbhash";
import type { Caller } from "../caller.ts";
import type { Prepared } from "../files/sender.ts";
import type { Examined } from "../port.ts";

/** The longer side of a poster: a bubble on a screen with two pixels for each point. */
const POSTER_SIDE = 640;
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
  /** The colour space of the copies; sRGB by default. */
  readonly colorSpace?: PredefinedColorSpace;
}

/** Adds the preview. A picture that cannot be decoded is sent as a file. */
export async function withPreview(file: Prepared, caller: Caller): Promise<Prepared> {
  if (file.kind === "video" || file.kind === "audio") return withPoster(file).catch(() => file);
  const plan = await caller.call("examinePicture", { data: file.data });
  const data = plan ? new Blob([plan.stripped], { type: file.type }) : file.data;
  const asFile: Prepared = { ...file, data, kind: "file" };
  if (!plan || plan.isFile) return asFile;
  return withBitmap(data, (source) => asPicture(asFile, plan, source)).catch(() => asFile);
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

async function asPicture(file: Prepared, plan: Examined, source: Source): Promise<Prepared> {
  // The cameras of phones have more colours than sRGB.
  if (plan.hasProfile) source = { ...source, colorSpace: "display-p3" };
  const picture: Prepared = { ...file, ...(await previewOf(source, plan.previewSide)), kind: "picture" };
  const { width, height } = source;
  if (!plan.isPhoto) return { ...picture, width, height, name: file.name || file.type.replace("image/", "picture.") };
  const { canvas } = draw(source, plan.photoSide);
  const data = await canvas.convertToBlob({ type: "image/jpeg", quality: 0.85 });
  const name = `${file.name.replace(/\.\w{1,5}$/, "") || "picture"}.jpg`;
  return { ...picture, data, name, type: data.type, width: canvas.width, height: canvas.height };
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
    const time = Math.max(0.001, Math.min(0.5, durationMs / 2000));
    video.currentTime = time;
    // In a recording without an index, Firefox ignores a seek until it has read the frames.
    if (!video.seeking && video.readyState < video.HAVE_CURRENT_DATA) {
      await next("loadeddata");
      video.currentTime = time;
    }
    if (video.seeking) await next("seeked");
    const { preview, sketch } = await previewOf({ image: video, width, height }, POSTER_SIDE);
    return { ...file, preview, sketch, width, height, durationMs };
  } finally {
    video.removeAttribute("src");
    video.load();
    URL.revokeObjectURL(url);
  }
}

async function previewOf(source: Source, side: number) {
  const tiny = draw({ ...source, colorSpace: "srgb" }, SKETCH_SIDE);
  const { width, height, data } = tiny.getImageData(0, 0, tiny.canvas.width, tiny.canvas.height);
  return {
    preview: await smallJpeg(source, side, PREVIEW_BYTES),
    sketch: rgbaToThumbHash(width, height, data),
  };
}

/** Makes the picture smaller until its JPEG fits. */
async function smallJpeg(source: Source, side: number, maxBytes: number): Promise<Blob> {
  for (; ; side *= 0.75) {
    const jpeg = await draw(source, side, "white").canvas.convertToBlob({ type: "image/jpeg", quality: 0.7 });
    if (jpeg.size <= maxBytes) return jpeg;
  }
}

function draw(source: Source, side: number, background = "transparent") {
  const { image, left = 0, top = 0, width, height, colorSpace } = source;
  const scale = (length: number) => Math.max(1, Math.round(length * Math.min(1, side / Math.max(width, height))));
  const size = [scale(width), scale(height)] as const;
  const context = new OffscreenCanvas(...size).getContext("2d", { colorSpace })!;
  context.fillStyle = background;
  context.fillRect(0, 0, ...size);
  context.imageSmoothingQuality = "high";
  context.drawImage(image, left, top, width, height, 0, 0, ...size);
  return context;
}
