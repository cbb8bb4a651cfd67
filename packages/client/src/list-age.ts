/**
 * Tracks how far out of date a client's cached endpoint list can be, without relying on synchronised clocks. Its age is
 * the sum of three times:
 *
 * 1. The age that the agent reports in an `AgeLine`, such as 200 ms.
 * 2. The time that this line spent in the network, such as 50 ms, which `Transit` estimates.
 * 3. The time since the line arrived, which `ListAge` adds. A second later, the list is at most 1250 ms old.
 */
import type { Placement } from "./placement.ts";

/** The line that an agent sends after each change and as a keep-alive, if a watch asks for ages. */
interface AgeLine {
  /** The age of the list as of the preceding lines. It is omitted if the agent cannot tell. */
  readonly ageMs?: number;
  /** The time since the request arrived, on the agent's clock. */
  readonly openMs: number;
}

/**
 * The most delay that an agent can leave unreported. An agent may be unable to tell how late its own data sources are,
 * but it disconnects from a source whose response is overdue by this long.
 */
export const UNREPORTED_MS = 10_000;
/** Two hosts' clocks are assumed to differ in speed by less than this. */
const DRIFT_MAX = 0.001;

export class ListAge {
  /** The last recorded age, and when it was recorded by the monotonic clock (`atMs`) and the wall clock. */
  #last = { ageMs: Infinity, atMs: 0, wallMs: 0 };

  /**
   * The current age. The wall clock is checked too, because the monotonic clock may stop while the computer is
   * suspended.
   */
  get ms(): number {
    const { ageMs, atMs, wallMs } = this.#last;
    return Math.ceil(ageMs + Math.max(performance.now() - atMs, Date.now() - wallMs));
  }

  /** Records the list's age as of now. */
  set(ageMs: number): void {
    this.#last = { ageMs, atMs: performance.now(), wallMs: Date.now() };
  }
}

/** Estimates a list's age without an `AgeLine`, from the regions' ages that the agent reported `sinceMs` ago. */
export function estimatedAgeMs({ regions }: Partial<Pick<Placement, "regions">>, sinceMs: number): number {
  // Leave out a region with age 0, because its changes arrive live. Also leave out a region that is known only from the
  // global index, because such a region adds no machines to the list.
  const agedRegions = (regions ?? []).filter(({ ageMs, source }) => ageMs > 0 && source !== "index");
  return UNREPORTED_MS + Math.max(0, ...agedRegions.map(({ ageMs }) => ageMs + sinceMs));
}

/**
 * Estimates how long each line of one connection was in transit, so that a delayed line does not look fresh. For
 * example, if the client sent its request at 1000, a line with `openMs` 5000 cannot have been written before 6000 on
 * the client's clock. If it arrives at 6300, it was in transit for at most 300 ms.
 */
export class Transit {
  /** When the client sent the request (1000 in the example), plus the corrections for clock drift so far. */
  #startMs: number;
  /** The first line's delay, which is one round trip. It serves as the normal delay, because it includes no drift. */
  #firstDelayMs: number | undefined;
  /** The `openMs` of the previous line. */
  #previousOpenMs = 0;

  /** `askedMs` is when the client sent the request. */
  constructor(askedMs: number) {
    this.#startMs = askedMs;
  }

  /** Returns an upper bound for the time in transit of a line that arrived at `nowMs`. */
  delayMs({ openMs }: AgeLine, nowMs: number): number {
    // Had this line arrived instantly, the request would have been sent at 6300 - 5000 = 1300.
    const apparentStartMs = nowMs - openMs;
    this.#firstDelayMs ??= Math.max(0, apparentStartMs - this.#startMs);
    this.#correctForClockDrift(openMs, apparentStartMs - this.#firstDelayMs);
    return apparentStartMs - this.#startMs; // 1300 - 1000 = 300
  }

  /**
   * Moves `#startMs` to cancel clock drift. If the agent's clock loses 1 ms per second, every line would otherwise seem
   * 3.6 s late after an hour.
   *
   * The start advances by the most that the clocks can have drifted since the previous line. If they have drifted less,
   * that would make lines seem ever faster. The start therefore never passes `latestStartMs`, at which this line has
   * the normal delay.
   */
  #correctForClockDrift(openMs: number, latestStartMs: number): void {
    const possibleDriftMs = (openMs - this.#previousOpenMs) * DRIFT_MAX;
    this.#startMs = Math.min(this.#startMs + possibleDriftMs, latestStartMs);
    this.#previousOpenMs = openMs;
  }
}

export function isAgeLine(event: unknown): event is AgeLine {
  return typeof event === "object" && event !== null && "openMs" in event;
}

/** Holds the events of one connection back until their age line has arrived, which the network may deliver later. */
export class AgeLineBuffer {
  readonly #transit: Transit;
  readonly #waiting: unknown[] = [];

  constructor(requestSentMs: number) {
    this.#transit = new Transit(requestSentMs);
  }

  /**
   * Adds events, and releases all up to the last age line. Returns undefined if there is no such line yet. `ageMs`
   * includes the line's time in the network, and is undefined if the agent cannot tell the age.
   */
  add(events: readonly unknown[]): { events: unknown[]; ageMs: number | undefined } | undefined {
    this.#waiting.push(...events);
    const ready = this.#waiting.splice(0, this.#waiting.findLastIndex(isAgeLine) + 1);
    const line = ready.at(-1);
    if (!isAgeLine(line)) return undefined;
    const delayMs = this.#transit.delayMs(line, performance.now());
    return { events: ready, ageMs: line.ageMs === undefined ? undefined : line.ageMs + delayMs };
  }
}
