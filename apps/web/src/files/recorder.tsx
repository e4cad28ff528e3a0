// Records a voice message, in the place of the composer's field.

import { signal } from "@preact/signals";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { HOUR_MS, formatLength } from "../base/format.ts";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { ignore } from "../state/errors.ts";
import { IconButton } from "../ui/basics.tsx";
import { nameOfCapture, useDevice } from "./devices.ts";
import { silence } from "./player.ts";
import { BARS, Wave, toBars } from "./sound.tsx";
import type { Attached } from "./tray.ts";

/** The formats and their endings. More devices can play the earlier ones. */
const FORMATS = [
  ["audio/mp4;codecs=mp4a.40.2", "m4a"],
  ["audio/ogg;codecs=opus", "ogg"],
  ["audio/webm;codecs=opus", "webm"],
  ["audio/mp4", "m4a"],
] as const;

/** 100 ms: about the length of a syllable. */
const LEVEL_MS = 100;

/** One hour, or 29 MB: a forgotten recording must not fill the memory. */
const LONGEST_MS = HOUR_MS;
const BITS_PER_SECOND = 64_000;

class Recording {
  readonly lengthMs = signal(0);
  readonly isPaused = signal(false);
  readonly levels: number[] = [];
  /** The recording, after `stop` or the loss of the microphone. Absent if it has no sound yet. */
  readonly result: Promise<Attached | undefined>;
  readonly #recorder: MediaRecorder;
  readonly #context = new AudioContext();
  readonly #analyser = new AnalyserNode(this.#context, { fftSize: 4096 });
  #measuredMs = performance.now();

  constructor(stream: MediaStream) {
    const [mimeType, ending] = FORMATS.find(([type]) => MediaRecorder.isTypeSupported(type)) ?? FORMATS[3];
    this.#recorder = new MediaRecorder(stream, { mimeType, audioBitsPerSecond: BITS_PER_SECOND });
    this.#context.createMediaStreamSource(stream).connect(this.#analyser);
    const timer = setInterval(() => this.#measure(), LEVEL_MS);
    const parts: Blob[] = [];
    this.#recorder.ondataavailable = ({ data }) => parts.push(data);
    this.result = new Promise((resolve) => (this.#recorder.onstop = resolve)).then(() => {
      clearInterval(timer);
      this.#context.close().catch(ignore);
      const data = new Blob(parts, { type: mimeType.split(";")[0] });
      const voice = { durationMs: Math.round(this.lengthMs.value), waveform: toBars(Uint8Array.from(this.levels)) };
      return data.size > 0 ? { data, name: nameOfCapture("Voice", ending), voice } : undefined;
    });
    this.#recorder.start();
  }

  togglePause(): void {
    this.#measure();
    if (this.#recorder.state === "inactive") return;
    this.isPaused.value = !this.isPaused.value;
    this.#recorder[this.isPaused.value ? "pause" : "resume"]();
  }

  stop(): void {
    if (this.#recorder.state !== "inactive") this.#recorder.stop();
  }

  #measure(): void {
    const passedMs = performance.now() - this.#measuredMs;
    this.#measuredMs += passedMs;
    if (this.#recorder.state !== "recording") return;
    const samples = new Float32Array(this.#analyser.fftSize);
    this.#analyser.getFloatTimeDomainData(samples);
    this.levels.push(Math.min(255, 255 * Math.max(...samples)));
    this.lengthMs.value += passedMs;
    if (this.lengthMs.value > LONGEST_MS) this.stop();
  }
}

interface RecorderProps {
  /** A recording that has ended without the user's choice is kept, but not sent. */
  onEnd(file: Attached | undefined, sends: boolean): void;
}

export function Recorder({ onEnd }: RecorderProps) {
  const { stream, error } = useDevice("microphone");
  const recording = useMemo(() => stream && new Recording(stream), [stream]);
  const choice = useRef<"send" | "discard" | undefined>(undefined);
  const bar = useRef<HTMLDivElement>(null!);

  // A reload would lose the recording.
  useLayoutEffect(() => {
    const warn = (event: Event) => event.preventDefault();
    addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, []);
  useLayoutEffect(() => (silence(), bar.current.querySelector<HTMLElement>(".primary")!.focus()), []);
  useLayoutEffect(() => void (error && (toast(error), onEnd(undefined, false))), [error]);
  useLayoutEffect(() => {
    void recording?.result.then((file) =>
      onEnd(choice.current === "discard" ? undefined : file, choice.current === "send"),
    );
    return () => recording?.stop();
  }, [recording]);

  function end(chosen: "send" | "discard") {
    choice.current ??= chosen;
    if (recording) recording.stop();
    else onEnd(undefined, false);
  }
  const onKeyDown = (event: KeyboardEvent) => event.key === "Escape" && (event.preventDefault(), end("discard"));

  const isPaused = recording?.isPaused.value;
  const levels = Uint8Array.from({ length: BARS }, (_, index) => recording?.levels.at(index - BARS) ?? 0);
  return (
    <div class="input recorder" ref={bar} role="group" aria-label={t("Recording")} onKeyDown={onKeyDown}>
      <IconButton icon="trash" label={t("Discard recording")} onClick={() => end("discard")} />
      <span role="timer" data-live={!!recording && !isPaused}>
        {formatLength(recording?.lengthMs.value ?? 0)}
      </span>
      <span class="grow">
        {recording ? <Wave levels={levels} /> : <small>{t("Waiting for the microphone…")}</small>}
      </span>
      <IconButton
        icon={isPaused ? "microphone" : "pause"}
        label={isPaused ? t("Continue recording") : t("Pause recording")}
        onClick={() => recording?.togglePause()}
      />
      <IconButton icon="send" label={t("Send voice message")} class="primary" onClick={() => end("send")} />
    </div>
  );
}
