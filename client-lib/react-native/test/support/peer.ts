// Calls in both directions between a test in Node and the app, as lines of JSON.

type Message =
  | { id: number; name: string; args: unknown[] }
  | { id: number; result?: unknown; error?: { message: string; stack?: string } };

export type Functions = Record<string, (...args: never[]) => unknown>;

export class Peer {
  readonly #waiting = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  /** Ids do not repeat after a reload, so a late answer for the previous runtime finds no call. */
  #lastId = Math.floor(Math.random() * 2 ** 40);

  constructor(
    private readonly send: (line: string) => void,
    private readonly functions: Functions,
  ) {}

  call(name: string, ...args: unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#waiting.set(++this.#lastId, { resolve, reject });
      this.send(JSON.stringify({ id: this.#lastId, name, args }));
    });
  }

  async receive(line: string): Promise<void> {
    const message = JSON.parse(line) as Message;
    const { id } = message;
    if ("name" in message) {
      try {
        this.send(JSON.stringify({ id, result: await this.functions[message.name]!(...(message.args as never[])) }));
      } catch (thrown) {
        const error = thrown as Error;
        this.send(JSON.stringify({ id, error: { ...(thrown as object), message: error.message, stack: error.stack } }));
      }
      return;
    }
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (!message.error) return waiting?.resolve(message.result);
    const { stack, ...fields } = message.error;
    waiting?.reject(Object.assign(new Error(), fields, { stack: `${fields.message}\n${stack}` }));
  }

  /** Fails all unanswered calls. */
  end(reason: string): void {
    for (const waiting of this.#waiting.values()) waiting.reject(new Error(reason));
    this.#waiting.clear();
  }
}
