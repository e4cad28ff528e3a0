/**
 * Runs `work`, and aborts `controller` if `progress` is not called for `ms`, or at first for
 * `firstMs`. Slow work goes on.
 */
export async function unlessSilent<T>(
  ms: number,
  controller: AbortController,
  work: (progress: () => void) => Promise<T>,
  firstMs = ms,
): Promise<T> {
  const giveUpAfter = (waitMs: number) =>
    setTimeout(() => controller.abort(new Error(`nothing has arrived for ${Math.round(waitMs / 1_000)} s`)), waitMs);
  let timer = giveUpAfter(firstMs);
  let hasEnded = false;
  try {
    return await work(() => {
      clearTimeout(timer);
      if (!hasEnded) timer = giveUpAfter(ms);
    });
  } finally {
    hasEnded = true;
    clearTimeout(timer);
  }
}
