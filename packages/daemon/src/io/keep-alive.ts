/**
 * Detects a broken _stream_, a TCP connection between two members. TCP alone would wait longer and longer between
 * retries, and would still be waiting after the network had recovered.
 *
 * The caller calls `tick` about once a second. By default, a stream that has sent something and hears nothing is pinged
 * at ticks 3, 6 and 9, and closed at tick 12. An _idle_ stream expects no response, so its first ping may be postponed.
 * From that ping on, it follows the same schedule.
 */
import type { Socket } from "node:net";

/** In these names, a "unit" is one tick. */
export interface KeepAliveLimits {
  /** A stream is pinged after this many ticks without a received byte. */
  readonly silentUnits: number;
  /** A stream is closed after this many unanswered pings. */
  readonly unansweredMax: number;
  /**
   * How many pings all idle streams together may send per tick. Without this limit, pings would be most of an idle
   * agent's work.
   */
  readonly idlePingsPerUnit: number;
}

type Counts = Pick<Socket, "bytesRead" | "bytesWritten">;

export class KeepAlive {
  readonly #transport: Counts;
  #lastCounts: Counts = { bytesRead: 0, bytesWritten: 0 };
  #ticksSinceRead = 0;
  #ticksSinceWrite = 0;
  /** True if something was sent after the last byte was received. */
  #expectsResponse = false;
  /** The position in the schedule of pings (0 to 12 above). It stands still while the first ping is postponed. */
  #countedSilence = 0;

  constructor(transport: Counts) {
    this.#transport = transport;
  }

  /** Returns what to do with this stream now. `streams` is the agent's total number of streams. */
  tick(limits: KeepAliveLimits, streams: number): "ping" | "close" | undefined {
    const { silentUnits: ticksPerPing, unansweredMax } = limits;
    this.#observeTraffic();
    this.#countedSilence = this.#countSilence(limits, streams);

    const closeAtTicks = ticksPerPing * (unansweredMax + 1);
    if (this.#countedSilence >= closeAtTicks) return "close";
    const isPingDue = this.#countedSilence > 0 && this.#countedSilence % ticksPerPing === 0;
    // If this end only receives, it must ping too. The peer would otherwise hear nothing, and close the stream.
    const isOnlyReading = this.#ticksSinceWrite >= ticksPerPing && this.#ticksSinceRead < ticksPerPing;
    return isPingDue || isOnlyReading ? "ping" : undefined;
  }

  #observeTraffic(): void {
    const { bytesRead, bytesWritten } = this.#transport;
    const hasRead = bytesRead !== this.#lastCounts.bytesRead;
    const hasWritten = bytesWritten !== this.#lastCounts.bytesWritten;
    this.#lastCounts = { bytesRead, bytesWritten };
    this.#ticksSinceRead = hasRead ? 0 : this.#ticksSinceRead + 1;
    this.#ticksSinceWrite = hasWritten ? 0 : this.#ticksSinceWrite + 1;
    if (hasRead) this.#expectsResponse = false;
    else if (hasWritten) this.#expectsResponse = true;
  }

  /** Returns the value of `#countedSilence` after this tick. */
  #countSilence({ silentUnits: ticksPerPing, idlePingsPerUnit }: KeepAliveLimits, streams: number): number {
    // Any received byte counts as a response, because on a slow link a pong can wait minutes behind a large frame.
    if (this.#ticksSinceRead === 0) return 0;

    // Idle streams take turns to ping. One ping serves both ends, so an agent with 40 streams needs to ping only 20. At
    // one ping per tick, a stream's turn comes after 20 ticks.
    const idlePingAfterTicks = streams / 2 / idlePingsPerUnit;
    const isPingPostponed = !this.#expectsResponse && this.#ticksSinceRead < idlePingAfterTicks;
    if (!isPingPostponed) return this.#countedSilence + 1;
    // Until the stream's turn, stop the count just short of a ping. If a ping is due at 3, the count goes 1, 2, 2, 2.
    const lastTickBeforePing = ticksPerPing - 1;
    return Math.min(this.#countedSilence + 1, lastTickBeforePing);
  }
}
