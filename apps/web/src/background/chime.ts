// The sound of a new message: two short notes.

/** The frequency in Hz and the start in seconds of each note: G5 and C6. */
const NOTES = [
  [784, 0],
  [1_047, 0.11],
] as const;
const NOTE_SECONDS = 0.35;
const VOLUME = 0.15;

/** 2 s: a burst of messages makes one sound. */
const PAUSE_MS = 2_000;

let lastMs = -Infinity;

/** Browsers let a page make a sound only after the user has clicked or typed in it. */
export function canChime(): boolean {
  return navigator.userActivation.hasBeenActive;
}

export function chime(): void {
  if (performance.now() - lastMs < PAUSE_MS) return;
  lastMs = performance.now();
  const context = new AudioContext();
  for (const [frequency, offset] of NOTES) {
    const start = context.currentTime + offset;
    const note = new OscillatorNode(context, { frequency });
    const envelope = new GainNode(context, { gain: 0 });
    envelope.gain.setValueAtTime(0, start).linearRampToValueAtTime(VOLUME, start + 0.01);
    envelope.gain.exponentialRampToValueAtTime(0.0001, start + NOTE_SECONDS);
    note.connect(envelope).connect(context.destination);
    note.start(start);
    note.stop(start + NOTE_SECONDS);
  }
  // An open context keeps the speaker awake.
  setTimeout(() => void context.close(), PAUSE_MS);
}
