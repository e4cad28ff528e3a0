// Plays one sound at a time. The sound goes on when its message leaves the screen.

import { signal } from "@preact/signals";
import type { FileInfo, TimelineItem } from "rove-client";
import { watch } from "../state/copies.ts";
import { ignore } from "../state/errors.ts";
import { Download, NOT_SHOWN } from "./transfer.tsx";

/** A container such as MP4 counts as a video, even if it has only sound. */
export const PLAYABLE = /^(audio|video)\//;

const SPEEDS = [1, 1.5, 2];

/** 200: far more sounds than a user leaves unfinished. The oldest place is forgotten. */
const MOST_PLACES = 200;

export interface Track {
  conversation: string;
  item: TimelineItem;
  file: FileInfo;
}

interface Place {
  timeMs: number;
  lengthMs?: number;
  speed: number;
}

const START: Place = { timeMs: 0, speed: 1 };

/** The track that the user has started last. */
export const current = signal<Track>();
export const isPlaying = signal(false);
/** The download of the current track. */
export const download = new Download();

const places = signal<ReadonlyMap<string, Place>>(new Map());
const audio = document.createElement("audio");
let stopWatching: (() => void) | undefined;

export const keyOf = ({ conversation, item, file }: Track): string => `${conversation} ${item.id} ${file.id}`;
export const isCurrent = (track: Track): boolean => !!current.value && keyOf(current.value) === keyOf(track);

export function placeOf(track: Track): Place {
  return places.value.get(keyOf(track)) ?? START;
}

function keep(track: Track, change: Partial<Place>): void {
  const others = [...places.value].filter(([key]) => key !== keyOf(track)).slice(1 - MOST_PLACES);
  places.value = new Map(others).set(keyOf(track), { ...placeOf(track), ...change });
}

function read(): void {
  const { paused, ended, currentTime, duration, readyState } = audio;
  const track = current.value;
  isPlaying.value = !paused && !ended;
  // An element without data reports the time 0.
  if (!track || readyState === audio.HAVE_NOTHING) return;
  // The recordings of browsers lack their length, so a player knows too little or nothing.
  const lengthMs = Math.max(Number.isFinite(duration) ? duration * 1000 : 0, track.file.durationMs);
  keep(track, { timeMs: ended ? 0 : currentTime * 1000, lengthMs });
}

for (const type of ["play", "pause", "timeupdate"]) audio.addEventListener(type, read);
audio.addEventListener("error", () => (audio.pause(), read(), (download.error.value = NOT_SHOWN)));

/** Plays a track from its place, pauses it, or cancels its download. */
export async function toggle(track: Track): Promise<void> {
  if (isCurrent(track) && (!audio.paused || download.progress.value !== undefined)) return silence();
  if (!isCurrent(track) || !audio.src || audio.error) {
    stop();
    follow(track);
    const url = await download.open(track.file, PLAYABLE);
    if (!url) return;
    const { timeMs, speed } = placeOf(track);
    document.body.append(Object.assign(audio, { src: url, currentTime: timeMs / 1000, playbackRate: speed }));
  }
  audio.play().catch(ignore);
}

/** Makes a track the current one, and stops it when its message is deleted or expires. */
export function follow(track: Track): void {
  const { conversation, item, file } = track;
  const { position, expiresMs } = item;
  const onLoad = (newest?: TimelineItem) => newest?.files.some(({ id }) => id === file.id) || stop();
  stopWatching?.();
  stopWatching = position ? watch({ conversation, position, expiresMs, onLoad }) : undefined;
  current.value = track;
}

export function seek(track: Track, timeMs: number): void {
  if (isCurrent(track) && audio.src) audio.currentTime = timeMs / 1000;
  keep(track, { timeMs });
}

export function changeSpeed(track: Track): void {
  const speed = SPEEDS[SPEEDS.indexOf(placeOf(track).speed) + 1] ?? 1;
  if (isCurrent(track)) audio.playbackRate = speed;
  keep(track, { speed });
}

/** Pauses the sound. One that is still loading does not start. */
export function silence(): void {
  download.cancel();
  audio.pause();
}

/** Ends the current track and frees its data. Its place is kept. */
export function stop(): void {
  silence();
  read();
  stopWatching?.();
  current.value = undefined;
  audio.removeAttribute("src");
  audio.load();
  download.close();
}
