/**
 * Detects a broken _stream_, a TCP connection between two members. TCP alone would wait longer and longer between
 * retries, and would still be waiting after the network had recovered. `StreamPinger` therefore calls `tick` regularly,
 * and learns whether to ping the stream or to close it. One ping shows both ends that the stream works.
 */
import type { Socket } from "node:net";

/** The unit of these limits is one tick, which is normally one second. */
export interface KeepAliveLimits {
  /** A stream is pinged after this many ticks without a received byte. */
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
  /** The ticks of silence that count against the peer. Ticks for which we have postponed our own ping do not count. */
  #countedSilence = 0;

  constructor(transport: Counts) {
    this.#transport = transport;
  }

  /** Returns what to do with this stream now. `streams` is the agent's total number of streams. */
  tick(limits: KeepAliveLimits, streams: number): "ping" | "close" | undefined {
    const { silentUnits: ticksPerPing, unansweredMax } = limits;
    this.#observeTraffic();
    this.#countedSilence = this.#countSilence(limits, streams);

    // If both limits are 3, a silent stream is pinged at ticks 3, 6 and 9, and closed at tick 12.
    const closeAtTicks = ticksPerPing * (unansweredMax + 1);
    if (this.#countedSilence >= closeAtTicks) return "close";
    const isPingDue = this.#countedSilence > 0 && this.#countedSilence % ticksPerPing === 0;
    // An end that only receives must ping too, because the sender would otherwise hear nothing and close the stream.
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

  #countSilence({ silentUnits: ticksPerPing, idlePingsPerUnit }: KeepAliveLimits, streams: number): number {
    // Any received byte counts as a reply, because on a slow link the real one can wait minutes behind a large frame.
    if (this.#ticksSinceRead === 0) return 0;

    // A stream that expects no response is idle, and must wait for its turn. Of 40 streams, the other ends ping half,
    // so at one ping per tick, a stream's turn comes after 20 ticks.
    const idlePingAfterTicks = streams / 2 / idlePingsPerUnit;
    const isPingPostponed = !this.#expectsResponse && this.#ticksSinceRead < idlePingAfterTicks;
    if (!isPingPostponed) return this.#countedSilence + 1;
    // Until that turn, hold the count just short of the first ping. With a ping at 3, it goes 1, 2, 2, 2 and so on.
    const lastTickBeforePing = ticksPerPing - 1;
    return Math.min(this.#countedSilence + 1, lastTickBeforePing);
  }
}
