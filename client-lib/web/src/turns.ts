/** Queues of asynchronous works, one for each name. */
export class Turns {
  /** The end of the last work of each queue. */
  readonly #ends = new Map<string, Promise<unknown>>();

  /** Runs `work` after the earlier works of this name. */
  take<T>(name: string, work: () => Promise<T>): Promise<T> {
    const ends = this.#ends;
    const result = (ends.get(name) ?? Promise.resolve()).then(work);
    const end: Promise<unknown> = result.catch(() => {}).then(() => ends.get(name) === end && ends.delete(name));
    ends.set(name, end);
    return result;
  }
}
