/**
 * Gives a region a new sub-zone name when it returns after being lost, which makes clients open new connections. gRPC
 * for C++ and Python would otherwise reuse dead ones, because it keeps even an emptied locality's connections for 15
 * minutes. A locality is a group of addresses in an xDS update, and a lost region is sent as an empty one.
 */
import type { Locality } from "./weighted-localities.js";

export class ReturnedRegions {
  readonly #emptied = new Set<string>();
  readonly #returnedMs = new Map<string, number>();

  /**
   * Call this with every list of one app. Names include the time, so they do not repeat on another agent or after a
   * restart.
   */
  named(localities: readonly Locality[], wallMs: number): Locality[] {
    return localities.map((locality) => {
      const { region, targets } = locality;
      if (targets.length === 0) this.#emptied.add(region);
      else if (this.#emptied.delete(region)) this.#returnedMs.set(region, wallMs);
      if (!this.#returnedMs.has(region)) return locality;
      const prefix = `return-${this.#returnedMs.get(region)}`;
      return { ...locality, subZone: locality.subZone === undefined ? prefix : `${prefix}-${locality.subZone}` };
    });
  }
}
