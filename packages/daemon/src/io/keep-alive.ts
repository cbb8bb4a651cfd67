/**
 * Detects broken streams between members. `Streams` calls `tick` regularly for each stream, and learns whether to ping
 * the stream, or to close it because several pings have brought no byte from the other end. TCP alone would wait longer
 * and longer between retries, and would still be waiting after the network had recovered. Any received byte counts as a
 * response, because on a slow link the reply to a ping can wait for minutes behind a large frame. One ping shows both
 * ends that the stream works.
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
  #isAwaiting = false;
  /** The ticks without a received byte that count towards closing. The count pauses while a ping is postponed. */
  #overdueTicks = 0;

  constructor(transport: Counts) {
    this.#transport = transport;
  }

  /** Returns what to do with this stream now. Call it once per unit, with the agent's total number of streams. */
  tick(
    { silentUnits, unansweredMax, idlePingsPerUnit }: KeepAliveLimits,
    streams: number,
  ): "ping" | "close" | undefined {
    const { bytesRead, bytesWritten } = this.#transport;
    const hasRead = bytesRead !== this.#lastCounts.bytesRead;
    const hasWritten = bytesWritten !== this.#lastCounts.bytesWritten;
    this.#lastCounts = { bytesRead, bytesWritten };
    this.#ticksSinceRead = hasRead ? 0 : this.#ticksSinceRead + 1;
    this.#ticksSinceWrite = hasWritten ? 0 : this.#ticksSinceWrite + 1;
    this.#isAwaiting = !hasRead && (this.#isAwaiting || hasWritten);
    // Idle streams share the rate of pings. Both ends of a stream may ping, so this agent covers half of its streams.
    const mayPostponePing = !this.#isAwaiting && this.#ticksSinceRead < streams / 2 / idlePingsPerUnit;
    // While the ping is postponed, the count stays one tick short of causing it.
    const overdueMax = mayPostponePing ? silentUnits - 1 : Infinity;
    this.#overdueTicks = hasRead ? 0 : Math.min(this.#overdueTicks + 1, overdueMax);
    if (this.#overdueTicks >= silentUnits * (unansweredMax + 1)) return "close";
    // An end that only receives must ping too, because the sender would otherwise hear nothing and close the stream.
    const isOnlyReading = this.#ticksSinceWrite >= silentUnits && this.#ticksSinceRead < silentUnits;
    const isPingDue = this.#overdueTicks > 0 && this.#overdueTicks % silentUnits === 0;
    return isOnlyReading || isPingDue ? "ping" : undefined;
  }
}
