/**
 * The virtual network between nodes: decides when a packet arrives, and whether it is lost or duplicated. Each direction
 * between two nodes can be cut on its own.
 */
import { hash32, type Rng } from "@patina/base";
import type { Direction } from "../plan/fault.ts";
import type { NetworkConditions } from "../plan/plan.ts";

export class VirtualNetwork {
  readonly #rng: Rng;
  readonly #salt: number;
  readonly #cloggedUntilMs = new Map<number, number>();
  #conditions: NetworkConditions;
  #cut: ReadonlySet<string> = new Set();

  constructor(rng: Rng, conditions: NetworkConditions) {
    this.#rng = rng;
    this.#salt = rng.u32();
    this.#conditions = conditions;
  }

  set conditions(conditions: NetworkConditions) {
    this.#conditions = conditions;
  }

  /** Cuts these directions, and opens all others. */
  partition(cut: readonly Direction[]): void {
    this.#cut = new Set(cut.map(([from, to]) => `${from}>${to}`));
  }

  /** Holds up every packet of the node until this time. */
  clog(node: number, untilMs: number): void {
    this.#cloggedUntilMs.set(node, untilMs);
  }

  canReach(from: number, to: number): boolean {
    return this.#cut.size === 0 || !this.#cut.has(`${from}>${to}`);
  }

  /** True if both directions are open, since a stream needs both. */
  areJoined(a: number, b: number): boolean {
    return this.canReach(a, b) && this.canReach(b, a);
  }

  /** When the copies of a datagram arrive: none if it is lost, two if it is duplicated. */
  datagramArrivals(from: number, to: number, nowMs: number): number[] {
    const { lossProbability, duplicateProbability } = this.#conditions;
    if (!this.canReach(from, to) || this.#rng.chance(lossProbability)) return [];
    const arrivals = [this.#datagramArrival(from, to, nowMs)];
    if (this.#rng.chance(duplicateProbability)) arrivals.push(this.#datagramArrival(from, to, nowMs));
    return arrivals;
  }

  /** When a packet arrives that can be held up, but not lost. */
  arrival(from: number, to: number, nowMs: number): number {
    const leavesMs = Math.max(nowMs, this.#cloggedUntilMs.get(from) ?? 0, this.#cloggedUntilMs.get(to) ?? 0);
    return leavesMs + this.#delayMs(from, to);
  }

  #datagramArrival(from: number, to: number, nowMs: number): number {
    const { detourProbability, detourMaxMs } = this.#conditions;
    const detourMs = this.#rng.chance(detourProbability) ? this.#rng.between(0, detourMaxMs) : 0;
    return this.arrival(from, to, nowMs) + detourMs;
  }

  #delayMs(from: number, to: number): number {
    const { delayMinMs, delayMaxMs, isAsymmetric } = this.#conditions;
    const drawn = this.#rng.float();
    const share = isAsymmetric ? (hash32(`${from}>${to}`, this.#salt) % 1000) / 1000 + drawn / 100 : drawn;
    return delayMinMs + share * (delayMaxMs - delayMinMs);
  }
}
