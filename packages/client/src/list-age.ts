/**
 * Tracks how far out of date the endpoint list of `followApp` can be. The agent reports the list's age in the watch
 * stream, and the client adds the network delay and the time that has passed since. The result is an upper bound that
 * does not need synchronised clocks, and it keeps growing while no agent confirms the list.
 */
import type { Placement } from "./placement.js";

/** The line that an agent sends after each change and as a keep-alive, if a watch asks for ages. */
export interface AgeLine {
  /** The age of the list as of the preceding lines. It is omitted if the agent cannot tell. */
  readonly ageMs?: number;
  /** The time since the request arrived, on the agent's clock. */
  readonly openMs: number;
}

/**
 * The age to assume for agents of 0.4.0, which do not report the delay of their upstream connections in a watch. They
 * close a connection whose response is overdue by this long.
 */
export const UNREPORTED_MS = 10_000;
/** Two hosts' clocks are assumed to differ in speed by less than this. */
const DRIFT_MAX = 0.001;

export class ListAge {
  /**
   * The last recorded age, and when it was recorded by the monotonic and the wall clock. It is infinite until `set`.
   */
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

/**
 * Estimates the age of a list for which the agent has sent no `AgeLine`. Its regions' ages were reported `sinceMs` ago.
 */
export function estimatedAgeMs({ regions }: Partial<Pick<Placement, "regions">>, sinceMs: number): number {
  // An age of 0 means that the region is live. A region known only from the index adds no machines to the list.
  const agedRegions = (regions ?? []).filter(({ ageMs, source }) => ageMs > 0 && source !== "index");
  return UNREPORTED_MS + Math.max(0, ...agedRegions.map(({ ageMs }) => ageMs + sinceMs));
}

/**
 * Estimates how long each line of one connection was in transit, so that a delayed line does not look fresh. For
 * example, if the client sent its request at 1000, a line with `openMs` 5000 cannot have been written before 6000 on
 * the client's clock. If it arrives at 6300, it was in transit for at most 300 ms.
 */
export class Transit {
  /**
   * The earliest time, on the client's clock, at which the agent can have received the request (when its `openMs` was
   * 0).
   */
  #originMs: number;
  /** The time that the request and the first line spent in transit together. No line's delay is taken to be shorter. */
  #roundTripMs: number | undefined;
  /** The `openMs` of the previous line. */
  #previousOpenMs = 0;

  /** `askedMs` is when the client sent the request. */
  constructor(askedMs: number) {
    this.#originMs = askedMs;
  }

  /** Returns an upper bound for the time in transit of a line that arrived at `nowMs`. */
  delayMs({ openMs }: AgeLine, nowMs: number): number {
    // The origin would be this if the line had arrived instantly. It exceeds the real origin by the line's delay.
    const apparentOriginMs = nowMs - openMs;
    this.#roundTripMs ??= Math.max(0, apparentOriginMs - this.#originMs);
    // If the agent's clock runs slow, the lines of a long watch seem ever more delayed. The origin therefore advances
    // as fast as clocks can drift, but never so far that this line's delay would be less than the round trip.
    const driftedOriginMs = this.#originMs + (openMs - this.#previousOpenMs) * DRIFT_MAX;
    const latestOriginMs = apparentOriginMs - this.#roundTripMs;
    this.#originMs = Math.min(driftedOriginMs, latestOriginMs);
    this.#previousOpenMs = openMs;
    return apparentOriginMs - this.#originMs;
  }
}

export function isAgeLine(event: unknown): event is AgeLine {
  return typeof event === "object" && event !== null && "openMs" in event;
}
