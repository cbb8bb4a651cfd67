/**
 * Batches the JSON lines that agents send each other over a link. Lines that are added in the same synchronous run of
 * code go out as one WebSocket message, because each message costs a system call at both ends.
 */

/** A longer frame is sent at once. */
const FRAME_CHARS = 64 << 10;

export class Frames {
  readonly #send: (text: string) => void;
  #text = "";

  constructor(send: (text: string) => void) {
    this.#send = send;
  }

  add(line: string): void {
    if (this.#text === "") queueMicrotask(() => this.flush());
    this.#text += this.#text === "" ? line : `\n${line}`;
    if (this.#text.length >= FRAME_CHARS) this.flush();
  }

  flush(): void {
    const text = this.#text;
    this.#text = "";
    if (text !== "") this.#send(text);
  }
}
