/** The protocol's limit of a waveform. */
const MAX_BARS = 128;

/** Shortens a waveform. Each bar is the highest of those that it replaces. */
export function bars(waveform: Uint8Array = new Uint8Array()): Uint8Array {
  const shown = new Uint8Array(Math.min(waveform.length, MAX_BARS));
  waveform.forEach((height, index) => {
    const at = Math.floor((index * shown.length) / waveform.length);
    shown[at] = Math.max(shown[at]!, height);
  });
  return shown;
}
