/**
 * Detects a broken _stream_, a TCP connection between two members. TCP alone would wait longer and longer between
 * retries, and would still be waiting after the network had recovered. `StreamPinger` therefore calls `tick` regularly,
 * and learns whether to ping the stream or to close it. One ping shows both ends that the stream works.
 *
 * With `silentUnits` and `unansweredMax` both 3, a silent stream is pinged at ticks 3, 6 and 9, and closed at tick 12.
 * Any received byte restarts the count, because on a slow link the reply to a ping can wait for minutes behind a large
 * frame. If the stream is _idle_, meaning that no response is expected, its first ping may be postponed.
 */
import type { Socket } from "node:net";

/** A _unit_ is the time between two ticks, which is normally one second. */
export interface KeepAliveLimits {
  /** A stream is pinged after this many units without a received byte. */
  readonly silentUnits: number;
  /** A stream is closed after this many unanswered pings. */
  readonly unansweredMax: number;
  /**
   * The rate of pings for all idle streams together. Pinging each at the full rate would be most of an idle agent's
   * work.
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
  /** The ticks without a received byte that count towards closing. The count pauses while a ping is postponed. */
  #overdueTicks = 0;

  constructor(transport: Counts) {
    this.#transport = transport;
  }

  /** Returns what to do with this stream now. Call it once per unit, with the agent's total number of streams. */
  tick(limits: KeepAliveLimits, streams: number): "ping" | "close" | undefined {
    const { silentUnits, unansweredMax } = limits;
    this.#observeTraffic();
    this.#overdueTicks = this.#nextOverdueTicks(limits, streams);

    const closeAtTicks = silentUnits * (unansweredMax + 1);
    if (this.#overdueTicks >= closeAtTicks) return "close";
    const isPingDue = this.#overdueTicks > 0 && this.#overdueTicks % silentUnits === 0;
    // An end that only receives must ping too, because the sender would otherwise hear nothing and close the stream.
    const isOnlyReading = this.#ticksSinceWrite >= silentUnits && this.#ticksSinceRead < silentUnits;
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

  #nextOverdueTicks({ silentUnits, idlePingsPerUnit }: KeepAliveLimits, streams: number): number {
    if (this.#ticksSinceRead === 0) return 0;
    // Idle streams share the rate of pings. Both ends of a stream may ping, so this agent covers half of its streams.
    // With 40 streams and one ping per unit, an idle stream is pinged after 20 ticks.
    const idlePingAfterTicks = streams / 2 / idlePingsPerUnit;
    const isPingPostponed = !this.#expectsResponse && this.#ticksSinceRead < idlePingAfterTicks;
    if (!isPingPostponed) return this.#overdueTicks + 1;
    const lastTickBeforePing = silentUnits - 1;
    return Math.min(this.#overdueTicks + 1, lastTickBeforePing);
  }
}
