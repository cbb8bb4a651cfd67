/** Chooses the machine for a request, by the shares of an app's list. */
import type { Endpoint } from "./placement.js";

/** Steps of this size spread any number of turns evenly over the shares, so a canary never gets a run of requests. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

/** Machines that divide the range from 0 to the last of `ends` among them. */
interface Wheel {
  readonly machines: readonly Endpoint[];
  readonly ends: readonly number[];
}

export class Picker {
  #endpoints: readonly Endpoint[] = [];
  #wheel = wheelOf([]);
  /** Proxies that start together begin with different machines. */
  #turn = Math.random();

  get endpoints(): readonly Endpoint[] {
    return this.#endpoints;
  }

  take(endpoints: readonly Endpoint[]): void {
    this.#endpoints = endpoints;
    this.#wheel = wheelOf(endpoints);
  }

  pick(tried: readonly Endpoint[]): Endpoint | undefined {
    if (tried.length === 0) return machineAt(this.#wheel, (this.#turn = (this.#turn + GOLDEN_STEP) % 1));
    // By address, since a list may have changed meanwhile, and two rows may name one server.
    const left = this.#endpoints.filter(({ host, port }) => !tried.some((it) => it.host === host && it.port === port));
    return machineAt(wheelOf(left), Math.random());
  }
}

/** If no machine has a share, the usable ones of the first region divide the traffic by weight. */
function wheelOf(endpoints: readonly Endpoint[]): Wheel {
  const shared = endpoints.filter(({ share = 0 }) => share > 0);
  const first = endpoints.find(({ health }) => health === "passing") ?? endpoints[0];
  const isUsable = ({ region, health }: Endpoint): boolean => region === first?.region && health === first.health;
  const machines = shared.length > 0 ? shared : endpoints.filter(isUsable);
  let sum = 0;
  return { machines, ends: machines.map(({ share = 0, weight = 1 }) => (sum += share > 0 ? share : weight)) };
}

/** `turn` is at least 0, and below 1. */
function machineAt({ machines, ends }: Wheel, turn: number): Endpoint | undefined {
  const point = turn * (ends.at(-1) ?? 0);
  let [low, high] = [0, machines.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (point < (ends[middle] ?? 0)) high = middle;
    else low = middle + 1;
  }
  return machines[low];
}
