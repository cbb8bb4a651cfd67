/** The virtual network of a fleet: decides which sites reach each other, how long a message takes, and whether it is lost. */
import type { Rng } from "@patina/base";

/** A regional or global agent. A router also belongs to a region. */
export interface Site {
  readonly region: number | undefined;
  readonly agent: number | undefined;
  readonly global: number | undefined;
}

/** True if the cut separates these sites. It is asked in both directions. */
export type Cut = (from: Site, to: Site) => boolean;

const DELAY_MIN_MS = 1;

export class FleetNetwork {
  readonly #rng: Rng;
  readonly #delayMaxMs: number;
  readonly #cuts = new Set<Cut>();
  lossProbability = 0;

  constructor(rng: Rng, delayMaxMs: number) {
    this.#rng = rng;
    this.#delayMaxMs = delayMaxMs;
  }

  cut(cut: Cut): void {
    this.#cuts.add(cut);
  }

  join(cut: Cut): void {
    this.#cuts.delete(cut);
  }

  joinAll(): void {
    this.#cuts.clear();
  }

  isOpen(from: Site, to: Site): boolean {
    return ![...this.#cuts].some((cut) => cut(from, to) || cut(to, from));
  }

  /** How long a message takes; undefined if it is lost. */
  delayMs(from: Site, to: Site): number | undefined {
    if (!this.isOpen(from, to) || this.#rng.chance(this.lossProbability)) return undefined;
    const isNear = from.region !== undefined && from.region === to.region;
    return this.#rng.between(DELAY_MIN_MS, isNear ? DELAY_MIN_MS * 3 : this.#delayMaxMs);
  }
}
