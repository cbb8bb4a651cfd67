/**
 * Interns the region names that a router reads from the global index. Millions of rows share a few names, so each name
 * is stored once. A damaged value that is not text is returned as it is.
 */
import type { SqlValue } from "@patina/base";

/** The most region names that are cached. A fleet normally has a few dozen at most. */
const NAMES_MAX = 1000;

export class RegionNames {
  readonly #regionNames = new Map<SqlValue, string>();

  intern(region: SqlValue): SqlValue {
    const interned = this.#regionNames.get(region);
    if (interned !== undefined) return interned;
    if (typeof region === "string" && this.#regionNames.size < NAMES_MAX) this.#regionNames.set(region, region);
    return region;
  }
}
