/**
 * Writes app updates to one subscribing agent, and says how much more may be written. As in TCP, a send window limits
 * the data that the subscriber has not acknowledged. The more urgent a message is, the further it may exceed the
 * window, so that a small change overtakes bulk data on a slow connection:
 *
 * - A long message is sent in pieces. A piece needs room within the window, unless short messages are starving it.
 * - The initial load of a subscriber to all apps may exceed the window by half of `HEADROOM_CHARS`.
 * - Any other update may exceed it by `HEADROOM_CHARS`.
 */
import type { Clock } from "../clock.ts";
import type { FeedOutput } from "./source.ts";
import { PIECE_CHARS } from "./topic.ts";

const HEADROOM_CHARS = 64 << 10;

const WINDOW_MIN = 2 * PIECE_CHARS;
const WINDOW_MAX = 4 << 20;
/** A mark that takes this much longer than the quickest has waited in a queue. */
const QUEUE_MS = 150;
/** After such a pause TCP starts slowly again, and so does the window. */
const IDLE_MS = 500;

export class PacedOutput {
  /** Undefined for a subscriber that has sent no `columns` request, and so need not send acknowledgements. */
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

/**
 * A send window that limits the unacknowledged data which this agent pushes to one subscribing agent. Without it, the
 * kernel would buffer megabytes, and on a slow connection a small change would wait behind them for seconds.
 *
 * After about every `PIECE_CHARS` characters, the sender adds a `mark` message with its position in the stream, which
 * the subscriber acknowledges. The window grows only while the acknowledgements return promptly.
 */
export class SendWindow {
  readonly #clock: Clock;
  /** The send time of each unacknowledged mark, by its position in the stream, with the oldest first. */
  readonly #marks = new Map<number, number>();
  #size = WINDOW_MIN;
  #sentChars = 0;
  /**
   * The position of the last mark. The very first line gets a mark, to measure the round trip of an idle connection.
   */
  #lastMark = -Infinity;
  #acknowledgedChars = 0;
  #acknowledgedMs = -Infinity;
  #quickestMs = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Characters that may still be sent. Negative beyond the window. */
  get room(): number {
    return this.#size - (this.#sentChars - this.#acknowledgedChars);
  }

  /** Returns the mark that has to follow these characters, if one is due. */
  recordSent(chars: number): number | undefined {
    this.#sentChars += chars;
    if (this.#sentChars - this.#lastMark < PIECE_CHARS) return undefined;
    const nowMs = this.#clock.monotonicMs();
    if (this.#marks.size === 0 && nowMs - this.#acknowledgedMs > IDLE_MS) this.#size = WINDOW_MIN;
    this.#lastMark = this.#sentChars;
    this.#marks.set(this.#lastMark, nowMs);
    return this.#sentChars;
  }

  /** Handles an acknowledgement. Marks must be acknowledged in order, and any other number is ignored. */
  acknowledge(mark: number): void {
    const [oldest] = this.#marks;
    if (oldest?.[0] !== mark) return;
    this.#marks.delete(mark);
    this.#acknowledgedMs = this.#clock.monotonicMs();
    const [, sentMs] = oldest;
    const tookMs = this.#acknowledgedMs - sentMs;
    const chars = mark - this.#acknowledgedChars;
    const wasOverHalfFull = this.room < this.#size / 2;
    this.#acknowledgedChars = mark;
    this.#quickestMs = Math.min(this.#quickestMs, tookMs);
    // The window shrinks if data is queuing up. Otherwise it grows, provided that more than half of it was in use.
    if (tookMs > this.#quickestMs + QUEUE_MS) this.#size = Math.max(WINDOW_MIN, this.#size - chars / 2);
    else if (wasOverHalfFull) this.#size = Math.min(WINDOW_MAX, this.#size + chars);
  }
}
