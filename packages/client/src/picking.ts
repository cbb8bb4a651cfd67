/**
 * Client-side load balancing: picks the machine for each request according to the traffic shares in an app's endpoint
 * list. Machines that the caller has reported as failed are avoided, but only in favour of other machines in the same
 * region. One client's failures therefore never move traffic between regions, and never leave it without a machine.
 *
 * Each machine gets a slice of a roulette wheel, sized by its part of the traffic. First attempts step around a cached
 * wheel. A retry builds a wheel without the machines that the request has tried, and picks a random position.
 */
import type { Endpoint } from "./placement.ts";

/**
 * How long first attempts avoid a failed machine. By then, a machine that has really died has usually left the list.
 */
export const AVOID_FOR_MS = 10_000;
/**
 * Retries avoid a failed machine for longer, so that one request does not spend all its attempts on machines that are
 * still dead.
 */
export const RETRIES_AVOID_FOR_MS = 60_000;
/** The number of failed addresses that are remembered. Beyond it, the oldest failure is forgotten. */
export const FAILURES_MAX = 1024;

/**
 * Stepping by the golden ratio spreads any number of picks evenly over the shares, so a canary never gets a burst of
 * requests.
 */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

/** A machine with its part of the traffic, relative to the other parts. */
interface Slice {
  readonly machine: Endpoint;
  readonly part: number;
}

/**
 * `ends` holds the running totals of the machines' parts. For example, the parts 1, 3 and 4 give slices that end at 1,
 * 4 and 8. The position 0.25 is the point 2 of 8, and so selects the second machine.
 */
interface Wheel {
  readonly machines: readonly Endpoint[];
  readonly ends: readonly number[];
}

export class Picker {
  readonly #now: () => number;
  #endpoints: readonly Endpoint[] = [];
  /** When each address last failed, the oldest first. */
  readonly #failures = new Map<string, number>();
  /** The wheel for first attempts. It is built again after a change, or when a failure expires. */
  #cachedWheel: { readonly wheel: Wheel; readonly untilMs: number } | undefined;
  /**
   * The position on the wheel. It starts at random, so that proxies that start together begin with different machines.
   */
  #position = Math.random();

  constructor(now = (): number => performance.now()) {
    this.#now = now;
  }

  get endpoints(): readonly Endpoint[] {
    return this.#endpoints;
  }

  take(endpoints: readonly Endpoint[]): void {
    this.#endpoints = endpoints;
    this.#cachedWheel = undefined;
  }

  reportFailure(machine: Endpoint): void {
    const address = addressOf(machine);
    // Deleting the entry first moves it to the end of the map, which keeps the failures in order of time.
    this.#failures.delete(address);
    this.#failures.set(address, this.#now());
    const [oldest = ""] = this.#failures.keys();
    if (this.#failures.size > FAILURES_MAX) this.#failures.delete(oldest);
    this.#cachedWheel = undefined;
  }

  /** `tried` lists the machines that this request has already used, and is empty for a first attempt. */
  pick(tried: readonly Endpoint[]): Endpoint | undefined {
    const nowMs = this.#now();
    if (tried.length === 0) {
      const wheel = this.#wheelForFirstAttempts(nowMs);
      this.#position = (this.#position + GOLDEN_STEP) % 1;
      return machineAt(wheel, this.#position);
    }
    const addresses = new Set(tried.map(addressOf));
    const untriedSlices = divideTraffic(this.#endpoints.filter((machine) => !addresses.has(addressOf(machine))));
    // Filter in two steps, so that a region whose machines have all failed still avoids the most recent failures.
    const usable = this.#withoutFailed(untriedSlices, nowMs - AVOID_FOR_MS);
    return machineAt(wheelOf(this.#withoutFailed(usable, nowMs - RETRIES_AVOID_FOR_MS)), Math.random());
  }

  #wheelForFirstAttempts(nowMs: number): Wheel {
    if (this.#cachedWheel === undefined || nowMs >= this.#cachedWheel.untilMs) {
      const sinceMs = nowMs - AVOID_FOR_MS;
      // The wheel is valid until the oldest failure that it avoids expires.
      const oldestMs = [...this.#failures.values()].find((failedMs) => failedMs > sinceMs) ?? Infinity;
      const wheel = wheelOf(this.#withoutFailed(divideTraffic(this.#endpoints), sinceMs));
      this.#cachedWheel = { wheel, untilMs: oldestMs + AVOID_FOR_MS };
    }
    return this.#cachedWheel.wheel;
  }

  /**
   * Gives the traffic of machines that failed after `sinceMs` to the rest of their region. If all of a region's
   * machines failed, all are kept.
   */
  #withoutFailed(slices: readonly Slice[], sinceMs: number): readonly Slice[] {
    if (this.#failures.size === 0) return slices;
    const isWorking = ({ machine }: Slice): boolean => (this.#failures.get(addressOf(machine)) ?? -Infinity) <= sinceMs;
    return [...new Set(slices.map(({ machine }) => machine.region))].flatMap((region) => {
      const regionSlices = slices.filter(({ machine }) => machine.region === region);
      const working = regionSlices.filter(isWorking);
      const scale = sumOf(regionSlices) / sumOf(working);
      return working.length === 0
        ? regionSlices
        : working.map(({ machine, part }) => ({ machine, part: part * scale }));
    });
  }
}

/** Machines are compared by address, since a list may have changed meanwhile, and two rows may name one server. */
function addressOf({ host, port }: Endpoint): string {
  return `${host} ${port ?? ""}`;
}

/**
 * Gives each machine a slice as large as its share. If no machine has a share, the healthy machines of the first region
 * that has any divide the traffic by weight. If none is healthy, the first machine's region and health are used.
 */
function divideTraffic(endpoints: readonly Endpoint[]): Slice[] {
  const shared = endpoints.map((machine) => ({ machine, part: machine.share ?? 0 })).filter(({ part }) => part > 0);
  if (shared.length > 0) return shared;
  const first = endpoints.find(({ health }) => health === "passing") ?? endpoints[0];
  const isUsable = ({ region, health }: Endpoint): boolean => region === first?.region && health === first.health;
  return endpoints.filter(isUsable).map((machine) => ({ machine, part: machine.weight ?? 1 }));
}

function sumOf(slices: readonly Slice[]): number {
  return slices.reduce((sum, { part }) => sum + part, 0);
}

function wheelOf(slices: readonly Slice[]): Wheel {
  let sum = 0;
  return { machines: slices.map(({ machine }) => machine), ends: slices.map(({ part }) => (sum += part)) };
}

/** Finds the machine at a position on the wheel by binary search. `position` is at least 0, and below 1. */
function machineAt({ machines, ends }: Wheel, position: number): Endpoint | undefined {
  const point = position * (ends.at(-1) ?? 0);
  let low = 0;
  let high = machines.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (point < (ends[middle] ?? 0)) high = middle;
    else low = middle + 1;
  }
  return machines[low];
}
