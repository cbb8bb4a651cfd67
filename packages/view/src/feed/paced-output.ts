/**
 * Writes app updates to one subscribing agent, and says how much more may be written. As in TCP, a send window limits
 * the data that the subscriber has not acknowledged. The more urgent a message is, the further it may exceed the
 * window, so that a small change overtakes bulk data on a slow connection:
 *
 * - A long message is sent in pieces. A piece needs room within the window, unless short messages are starving it.
 * - The initial load of a subscriber to all apps may exceed the window by half of `HEADROOM_CHARS`.
 * - Any other update may exceed it by `HEADROOM_CHARS`.
 */
import type { FeedOutput } from "./source.js";
import type { SendWindow } from "./window.js";

const HEADROOM_CHARS = 64 << 10;

export class PacedOutput {
  /** Undefined for a subscriber that runs release 0.2.0, which sends no acknowledgements. */
  window: SendWindow | undefined;
  readonly #output: FeedOutput;
  #charsSincePiece = 0;

  constructor(output: FeedOutput) {
    this.#output = output;
  }

  /** Sends a line, whether or not there is room. Now and then a `mark` follows, which requests an acknowledgement. */
  send(line: string): void {
    const output = this.#output;
    output.send(line);
    this.#charsSincePiece += line.length;
    const mark = this.window?.recordSent(line.length);
    if (mark !== undefined) output.send(`{"mark":${mark}}`);
  }

  sendPiece(line: string): void {
    this.send(line);
    this.#charsSincePiece = 0;
  }

  /** After `HEADROOM_CHARS` of short messages, one piece is sent anyway, so that they cannot starve long messages. */
  get hasRoomForPiece(): boolean {
    return this.#room > 0 || this.#charsSincePiece > HEADROOM_CHARS;
  }

  get hasRoomForLoad(): boolean {
    return this.#room > -HEADROOM_CHARS / 2;
  }

  get hasRoomForUpdate(): boolean {
    return this.#room > -HEADROOM_CHARS;
  }

  /** The characters left in the window. Negative beyond it. */
  get #room(): number {
    return this.window?.room ?? Infinity;
  }
}
