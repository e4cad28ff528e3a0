// The player of voice messages and of music.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { FileInfo } from "rove-client";
import { ignore } from "../state/errors.ts";
import { formatLength, formatSize } from "../ui/format.ts";
import { Icon } from "../ui/icon.tsx";
import { formatNumber, t } from "../ui/language.ts";
import { Failure, NOT_SHOWN, Ring, useDownload } from "./transfer.tsx";

/** 40 bars: each is about 5 px wide in a message. */
export const BARS = 40;

const SPEEDS = [1, 1.5, 2];

/** A container such as MP4 counts as a video, even if it has only sound. */
export const PLAYABLE = /^(audio|video)\//;

/** Pauses all players, except one. */
export function silence(except?: EventTarget | null): void {
  for (const player of document.querySelectorAll("audio")) if (player !== except) player.pause();
}

export function Sound({ file }: { file: FileInfo }) {
  const download = useDownload();
  const audio = useRef<HTMLAudioElement>(null!);
  const [state, setState] = useState({ isPlaying: false, timeMs: 0, lengthMs: file.durationMs, speed: 1 });
  const { isPlaying, timeMs, lengthMs, speed } = state;
  useLayoutEffect(() => () => audio.current?.pause(), []);

  function read() {
    const { paused, ended, currentTime, duration, playbackRate } = audio.current;
    // The recordings of browsers lack their length, so a player knows too little or nothing.
    const lengthMs = Math.max(Number.isFinite(duration) ? duration * 1000 : 0, file.durationMs);
    setState({ isPlaying: !paused && !ended, timeMs: ended ? 0 : currentTime * 1000, lengthMs, speed: playbackRate });
  }
  async function toggle() {
    const player = audio.current;
    if (download.progress.value !== undefined) return download.cancel();
    if (isPlaying) return player.pause();
    if (!player.src || player.error) {
      const url = await download.open(file, PLAYABLE);
      if (!url) return;
      player.src = url;
      player.currentTime = timeMs / 1000;
    }
    player.play().catch(ignore);
  }
  function seek(toMs: number) {
    if (audio.current.src) audio.current.currentTime = toMs / 1000;
    setState({ ...state, timeMs: toMs });
  }
  const faster = () => (audio.current.playbackRate = SPEEDS[SPEEDS.indexOf(speed) + 1] ?? 1);

  const share = download.progress.value;
  const name = file.kind === "voice" ? t("voice message") : file.name;
  const action = isPlaying ? t("Pause {name}", { name }) : t("Play {name}", { name });
  const length = lengthMs ? formatLength(lengthMs) : formatSize(file.size);
  const hasStarted = isPlaying || timeMs > 0;
  return (
    <div class="file sound">
      <audio
        ref={audio}
        onPlay={({ target }) => (silence(target), read())}
        onPause={read}
        onTimeUpdate={read}
        onRateChange={read}
        onError={() => (audio.current.pause(), (download.error.value = NOT_SHOWN))}
      />
      <div class="file-line">
        <button
          class="disc"
          aria-label={share === undefined ? action : t("Stop loading {name}", { name })}
          onClick={toggle}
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
              onInput={({ currentTarget }) => seek(currentTarget.valueAsNumber)}
              onKeyDown={(event) => /^(Arrow|Home|End)/.test(event.key) && event.stopPropagation()}
            />
          </span>
          <small>{hasStarted ? `${formatLength(timeMs)} / ${length}` : length}</small>
        </span>
        {hasStarted && (
          <button class="chip" aria-label={t("Speed: {speed}×", { speed })} onClick={faster}>
            {formatNumber(speed)}×
          </button>
        )}
      </div>
      <Failure text={download.error.value} />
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
