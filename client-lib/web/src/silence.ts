/** Runs `work`, and aborts `controller` if `progress` is not called for `ms`. Slow work goes on. */
export async function unlessSilent<T>(
  ms: number,
  controller: AbortController,
  work: (progress: () => void) => Promise<T>,
): Promise<T> {
  const giveUp = () => controller.abort(new Error(`nothing has arrived for ${Math.round(ms / 1_000)} s`));
  let timer = setTimeout(giveUp, ms);
  let hasEnded = false;
  try {
    return await work(() => {
      clearTimeout(timer);
      if (!hasEnded) timer = setTimeout(giveUp, ms);
    });
  } finally {
    hasEnded = true;
    clearTimeout(timer);
  }
}
