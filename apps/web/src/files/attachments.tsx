// The files of a message. Kinds and sizes are claims of the sender: they only choose a layout.

import type { FileInfo, TimelineItem } from "rove-client";
import { formatLength, formatSize } from "../base/format.ts";
import { t } from "../base/language.ts";
import { LINK } from "../content/links.ts";
import { type Chat, type Pane, useChat } from "../content/model.ts";
import { Later, withExtras } from "../later.tsx";
import { attempt } from "../state/errors.ts";
import { Icon } from "../ui/icon.tsx";
import { Thumbnail } from "./thumbnail.tsx";
import { Failure, Ring, useDownload } from "./transfer.tsx";

declare module "../later.tsx" {
  interface Extras {
    showViewer: (chat: Chat, items: Pane["items"], file: FileInfo) => void;
  }
}

export const isVisual = ({ kind }: FileInfo) => kind === "picture" || kind === "video";
export const isLink = ({ kind }: FileInfo) => kind === "link";

/** Shows all files but the previews of web pages, which follow the text. */
export function Attachments({ item, pane }: { item: TimelineItem; pane: Pane }) {
  const chat = useChat();
  const visual = item.files.filter(isVisual);
  const open = (file: FileInfo) => withExtras(({ showViewer }) => showViewer(chat, pane.items, file));
  return (
    <>
      {visual.length > 0 && (
        <div class="album" style={visual.length === 1 ? boxOf(visual[0]!) : undefined}>
          {visual.map((file, index) => (
            <Tile key={file.id} file={file} span={spanOf(index, visual.length)} onOpen={open} />
          ))}
        </div>
      )}
      {item.files.map((file) => !isVisual(file) && !isLink(file) && <Card key={file.id} item={item} file={file} />)}
      {item.upload && <Later isOptional show={({ UploadOutage }) => <UploadOutage />} />}
    </>
  );
}

/** Returns the box of a single picture. A very wide or very high one is cropped. */
function boxOf({ width, height }: FileInfo): Record<string, string | number> {
  const ratio = width && height ? Math.min(Math.max(width / height, 0.55), 2.5) : 4 / 3;
  return { "--ratio": ratio, "--width": `${Math.max(200, Math.min(width || 380, 380, 400 * ratio))}px` };
}

/** Returns how many of an album's six columns a tile takes. Rows of two precede rows of three. */
function spanOf(index: number, count: number): number {
  if (count === 1 || (count === 3 && index === 0)) return 6;
  return count === 3 || index < [0, 4, 2][count % 3]! ? 3 : 2;
}

export function Tile({ file, span, onOpen }: { file: FileInfo; span?: number; onOpen(file: FileInfo): void }) {
  const isVideo = file.kind === "video";
  const label = isVideo ? !!file.durationMs && formatLength(file.durationMs) : file.type === "image/gif" && "GIF";
  return (
    <button
      class="tile"
      data-span={span}
      aria-label={isVideo ? t("Play video {name}", { name: file.name }) : t("Open picture {name}", { name: file.name })}
      onClick={() => onOpen(file)}
    >
      <Thumbnail file={file} />
      {(isVideo || !file.hasPreview) && (
        <span class="disc">
          <Icon name={isVideo ? "play" : "picture"} />
        </span>
      )}
      {label && <span class="pill" aria-hidden="true" data-label={label} />}
    </button>
  );
}

export function Card({ item, file }: { item: TimelineItem; file: FileInfo }) {
  if (file.kind !== "voice" && file.kind !== "audio") return <FileCard file={file} />;
  return <Later show={({ Sound }) => <Sound item={item} file={file} />} />;
}

function FileCard({ file }: { file: FileInfo }) {
  const download = useDownload();
  const share = download.progress.value;
  const isBusy = share !== undefined;
  // A long name is cut off, and must not hide that the file is a program.
  const ending = /\.([a-z\d]{1,10})$/i.exec(file.name)?.[1]?.toUpperCase();
  const size = isBusy ? formatProgress(share * file.size, file.size) : formatSize(file.size);
  return (
    <div class="file">
      <button class="file-line" title={file.name} onClick={() => (isBusy ? download.cancel() : download.save(file))}>
        <span class="unseen">{isBusy ? t("Stop saving") : t("file|Save")} </span>
        <span class="disc">
          {file.hasPreview && <Thumbnail file={file} />}
          {isBusy ? <Ring share={share} /> : <Icon name="download" />}
        </span>
        <span class="grow stack">
          <bdi>{file.name}</bdi>
          <small>{ending ? `${size} · ${ending}` : size}</small>
        </span>
      </button>
      <Failure text={download.error.value} />
    </div>
  );
}

/** The preview of a web page. The sender can invent all of it, so the real host comes first. */
export function LinkCard({ file }: { file: FileInfo }) {
  const { url = "", name, description } = file;
  if (!/^https?:\/\//i.test(url) || !URL.canParse(url)) return null;
  return (
    <a class="page-card" href={url} title={url} {...LINK}>
      <span class="grow">
        <small dir="ltr">{new URL(url).host}</small>
        <b dir="auto">{name}</b>
        <span dir="auto">{description}</span>
      </span>
      {file.hasPreview && <Thumbnail file={file} />}
    </a>
  );
}

/** The button beside an own message whose files are on their way. */
export function Upload({ item: { id, upload } }: { item: TimelineItem }) {
  const { conversation } = useChat();
  if (!upload) return null;
  const title = t("Cancel sending ({progress})", { progress: formatProgress(upload.sent, upload.total) });
  return (
    <button
      class="upload"
      aria-label={t("Cancel sending")}
      title={title}
      onClick={() => attempt(conversation.cancel(id))}
    >
      <Ring share={upload.sent / (upload.total || 1)} />
    </button>
  );
}

function formatProgress(done: number, total: number): string {
  return t("{done} of {total}", { done: formatSize(done), total: formatSize(total) });
}
