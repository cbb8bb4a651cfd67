/** The age of a followed list on this program's clock. It is an upper bound, and grows whenever no agent confirms the list. */
import type { Placement } from "./placement.js";

/** The line that an agent sends after each change and as a keep-alive, if a watch asks for ages. */
export interface AgeLine {
  /** The age of the list that the preceding lines have given. Left out if the agent cannot tell. */
  readonly ageMs?: number;
  /** The time since the request arrived, on the agent's clock. */
  readonly openMs: number;
}

/** Agents of 0.4.0 do not report the delay of their links in a watch. They close a link that has owed an answer for this long. */
export const UNREPORTED_MS = 10_000;
/** Two hosts' clocks are assumed to differ in speed by less than this. */
const DRIFT_MAX = 0.001;

export class ListAge {
  #last = { ageMs: Infinity, atMs: 0, wallMs: 0 };

  /** The wall clock also counts the time in which the computer was suspended. */
  get ms(): number {
    const { ageMs, atMs, wallMs } = this.#last;
    return Math.ceil(ageMs + Math.max(performance.now() - atMs, Date.now() - wallMs));
  }

  /** The list has this age now. */
  set(ageMs: number): void {
    this.#last = { ageMs, atMs: performance.now(), wallMs: Date.now() };
  }
}

/** For a list without an age line. Its regions' ages were stated `sinceMs` ago. */
export function estimatedAgeMs({ regions }: Partial<Pick<Placement, "regions">>, sinceMs: number): number {
  const stated = (regions ?? []).filter(({ ageMs, source }) => ageMs > 0 && source !== "index");
  return UNREPORTED_MS + Math.max(0, ...stated.map(({ ageMs }) => ageMs + sinceMs));
}

/** Tells how long the lines of one connection have been on their way, so that a line that was held up does not look fresh. */
export class Transit {
  /** When the agent's `openMs` was 0, on this program's clock. The true time is no earlier. */
  #originMs: number;
  #roundTripMs: number | undefined;
  #openMs = 0;

  constructor(askedMs: number) {
    this.#originMs = askedMs;
  }

  delayMs({ openMs }: AgeLine, nowMs: number): number {
    this.#roundTripMs ??= Math.max(0, nowMs - openMs - this.#originMs);
    const driftedMs = this.#originMs + (openMs - this.#openMs) * DRIFT_MAX;
    this.#originMs = Math.min(driftedMs, nowMs - openMs - this.#roundTripMs);
    this.#openMs = openMs;
    return nowMs - openMs - this.#originMs;
  }
}
