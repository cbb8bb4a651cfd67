/**
 * Makes xDS clients open new connections to a region that returns from an outage.
 *
 * An xDS endpoint list groups its addresses into localities, each identified by a region and a sub-zone. While fra is
 * unreachable, Patina sends its locality without addresses. gRPC for C++ and Python still keeps the locality's dead
 * connections for 15 minutes, and would reuse them when fra returns. So fra returns with a new sub-zone, `return-TIME`,
 * which makes it a different locality.
 */
import type { Locality } from "./weighted-localities.ts";

export class ReturnedRegions {
  readonly #emptied = new Set<string>();
  readonly #returnedMs = new Map<string, number>();

  /**
   * Renames the localities of regions that have returned. Call this with each successive version of one list. `wallMs`
   * is the current time. Unlike a counter, it does not repeat on another agent or after a restart.
   */
  trackAndRename(localities: readonly Locality[], wallMs: number): Locality[] {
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
