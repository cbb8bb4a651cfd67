/** The writes of one connection on their way through a long cable. The writer goes on at once, as it does while TCP's window has room. */
import type { Socket } from "node:net";

/** Writes on their way. Beyond this the writer waits until its write has left, as behind a full window. */
const WRITES_MAX = 1024;

type Done = (error?: Error | null) => void;

interface Write {
  isDue: boolean;
  readonly send: (done: Done) => void;
  /** Set if the writer waits. */
  readonly done: Done | undefined;
}

export class DelayLine {
  readonly #socket: Socket;
  readonly #writes: Write[] = [];
  #isSending = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** `args` are those of `_write`, `_writev` or `_final`, with the callback last. The end waits, since the socket may close after it. */
  add(delayMs: number, isEnd: boolean, args: readonly unknown[], write: (args: unknown[]) => void): void {
    const done = args.at(-1) as Done;
    const waits = isEnd || this.#writes.length >= WRITES_MAX;
    const data = args.slice(0, -1).map(copyOf);
    const entry: Write = { isDue: false, send: (sent) => write([...data, sent]), done: waits ? done : undefined };
    this.#writes.push(entry);
    setTimeout(() => {
      entry.isDue = true;
      this.#sendNext();
    }, delayMs);
    if (!waits) done();
  }

  /** TLS takes one write at a time. */
  #sendNext(): void {
    const [next] = this.#writes;
    if (this.#isSending || next?.isDue !== true || this.#socket.destroyed) return;
    this.#writes.shift();
    this.#isSending = true;
    next.send((error) => {
      this.#isSending = false;
      if (next.done !== undefined) next.done(error);
      else if (error instanceof Error) this.#socket.destroy(error);
      queueMicrotask(() => this.#sendNext());
    });
  }
}

/** A writer may reuse its bytes, and the stream its list of chunks, once the write is confirmed. */
function copyOf(data: unknown): unknown {
  if (data instanceof Uint8Array) return Buffer.from(data);
  if (!Array.isArray(data)) return data;
  return data.map(({ chunk, encoding }: { chunk: unknown; encoding: string }) => ({ chunk: copyOf(chunk), encoding }));
}
