// The controls of voice messages and of music.

import { signal, useComputed } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import type { FileInfo, TimelineItem } from "rove-client";
import { formatLength, formatSize } from "../base/format.ts";
import { formatNumber, t } from "../base/language.ts";
import { useChat } from "../content/model.ts";
import { addressOf, go } from "../state/route.ts";
import { IconButton } from "../ui/basics.tsx";
import { Icon } from "../ui/icon.tsx";
import * as player from "./player.ts";
import { Failure, Ring } from "./transfer.tsx";

/** 40 bars: each is about 5 px wide in a message. */
export const BARS = 40;

/** The tracks that have their controls in a timeline or in the gallery. */
const shown = signal<readonly player.Track[]>([]);

export function Sound({ item, file }: { item: TimelineItem; file: FileInfo }) {
  const track = { conversation: useChat().conversation.id, item, file };
  useLayoutEffect(() => {
    // An own message can play before it has a position.
    if (player.isCurrent(track)) player.follow(track);
    shown.value = [...shown.value, track];
    return () => (shown.value = shown.value.filter((other) => other !== track));
  }, [item.position]);
  return <Controls key={player.keyOf(track)} track={track} />;
}

/** The bar above the page, for an unfinished sound whose message the user has left. */
export function PlayerBar() {
  useLayoutEffect(() => player.stop, []);
  const track = player.current.value;
  if (!track || shown.value.some(player.isCurrent)) return null;
  const isActive = player.isPlaying.value || player.download.progress.value !== undefined;
  if (!isActive && player.placeOf(track).timeMs === 0) return null;
  const { isMine, authorName, position, thread } = track.item;
  return (
    <section class="player" aria-label={t("Player")}>
      <Controls key={player.keyOf(track)} track={track} />
      <button class="stack" onClick={() => go(addressOf(track.conversation, { at: position, thread }))}>
        <bdi>{isMine ? t("You") : authorName}</bdi>
        <small>{t("message|Show")}</small>
      </button>
      <IconButton icon="close" label={t("Close the player")} onClick={player.stop} />
    </section>
  );
}

function Controls({ track }: { track: player.Track }) {
  const { file } = track;
  // The progress of another track does not draw these controls again.
  const { timeMs, speed, lengthMs = file.durationMs } = useComputed(() => player.placeOf(track)).value;
  const download = player.isCurrent(track) ? player.download : undefined;
  const isPlaying = !!download && player.isPlaying.value;
  const share = download?.progress.value;
  const name = file.kind === "voice" ? t("voice message") : file.name;
  const action = isPlaying ? t("Pause {name}", { name }) : t("Play {name}", { name });
  const length = lengthMs ? formatLength(lengthMs) : formatSize(file.size);
  const hasStarted = isPlaying || timeMs > 0;
  return (
    <div class="file sound">
      <div class="file-line">
        <button
          class="disc"
          aria-label={share === undefined ? action : t("Stop loading {name}", { name })}
          onClick={() => player.toggle(track)}
        >
          {share !== undefined ? <Ring share={share} /> : <Icon name={isPlaying ? "pause" : "play"} />}
        </button>
        <span class="grow stack">
          {file.kind === "audio" && <bdi title={file.name}>{file.name}</bdi>}
          <span class="track" dir="ltr" style={{ "--share": timeMs / (lengthMs || Infinity) }}>
            <Wave levels={file.sketch} />
            <Wave levels={file.sketch} />
            <input
              type="range"
              aria-label={t("Position in {name}", { name })}
              aria-valuetext={t("{done} of {total}", { done: formatLength(timeMs), total: length })}
              max={lengthMs}
              step="any"
              value={timeMs}
              onInput={({ currentTarget }) => player.seek(track, currentTarget.valueAsNumber)}
              onKeyDown={(event) => /^(Arrow|Home|End)/.test(event.key) && event.stopPropagation()}
            />
          </span>
          <small>{hasStarted ? `${formatLength(timeMs)} / ${length}` : length}</small>
        </span>
        {hasStarted && (
          <button class="chip" aria-label={t("Speed: {speed}×", { speed })} onClick={() => player.changeSpeed(track)}>
            {formatNumber(speed)}×
          </button>
        )}
      </div>
      <Failure text={download?.error.value ?? ""} />
    </div>
  );
}

/** Returns `BARS` values: the highest level in each part of a waveform. */
export function toBars(levels: Uint8Array): Uint8Array {
  const step = levels.length / BARS;
  const peak = (bar: number) => levels.subarray(bar * step, Math.ceil((bar + 1) * step)).reduce(higher, 0);
  return new Uint8Array(BARS).map((_, bar) => peak(bar));
}

const higher = (one: number, other: number) => Math.max(one, other);

export function Wave({ levels }: { levels: Uint8Array }) {
  const bars = [...toBars(levels)];
  // A quiet recording is drawn as high as a loud one, but noise is not.
  const scale = 10 / Math.max(32, ...bars);
  const path = bars.map((level, bar) => `M${bar + 0.5} ${12 - level * scale}v${2 * level * scale + 0.1}`);
  return (
    <svg class="wave" viewBox={`0 0 ${BARS} 24`} preserveAspectRatio="none" aria-hidden="true">
      <path d={path.join("")} />
    </svg>
  );
}
