/**
 * Decides when a silent stream is pinged, and when it is closed: after so many pings without a single byte from the other end. TCP
 * alone would wait longer and longer between retries, and keep waiting after the path is back. Any byte counts, because on a slow
 * link the answer to a ping can wait minutes behind a large frame. A ping tells both ends that the stream works.
 */
import type { Socket } from "node:net";

export interface SilenceLimits {
  readonly silentUnits: number;
  readonly unansweredMax: number;
  /** For all streams that nobody uses, together. A ping for each of them would be most of the work of an idle agent. */
  readonly idlePingsPerUnit: number;
}

type Counts = Pick<Socket, "bytesRead" | "bytesWritten">;

export class Silence {
  readonly #transport: Counts;
  #last: Counts = { bytesRead: 0, bytesWritten: 0 };
  /** Looks since the last byte in each direction. */
  #unread = 0;
  #unwritten = 0;
  /** Something was sent after the last byte that arrived. */
  #isAwaiting = false;
  /** Those looks without a byte that count towards closing. */
  #overdue = 0;

  constructor(transport: Counts) {
    this.#transport = transport;
  }

  /** Call it once for each unit of time, with the number of all streams. */
  look({ silentUnits, unansweredMax, idlePingsPerUnit }: SilenceLimits, streams: number): "ping" | "close" | undefined {
    const { bytesRead, bytesWritten } = this.#transport;
    const [hasRead, hasWritten] = [bytesRead !== this.#last.bytesRead, bytesWritten !== this.#last.bytesWritten];
    this.#last = { bytesRead, bytesWritten };
    this.#unread = hasRead ? 0 : this.#unread + 1;
    this.#unwritten = hasWritten ? 0 : this.#unwritten + 1;
    this.#isAwaiting = !hasRead && (this.#isAwaiting || hasWritten);
    // Both ends may ping, so each has half of the work.
    const mayRest = !this.#isAwaiting && this.#unread < streams / 2 / idlePingsPerUnit;
    this.#overdue = hasRead ? 0 : Math.min(this.#overdue + 1, mayRest ? silentUnits - 1 : Infinity);
    if (this.#overdue >= silentUnits * (unansweredMax + 1)) return "close";
    const isOnlyReading = this.#unwritten >= silentUnits && this.#unread < silentUnits;
    return isOnlyReading || (this.#overdue > 0 && this.#overdue % silentUnits === 0) ? "ping" : undefined;
  }
}
