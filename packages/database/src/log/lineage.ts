/**
 * A database numbers its transactions (versions) under its own id. If its disk is cloned, or is reset to an old
 * snapshot, two different transactions could both become version 8, and replicas would silently differ. This class
 * keeps the evidence of such copies, from which the replication code decides whether the database must take a new id.
 */
import type { Heads, OriginId } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { WriteGuard } from "../sqlite/write-guard.ts";
import { dropMeta, readMeta, writeMeta } from "../tables/layout.ts";

/** Keys in `_patina_meta`. */
const PLACE = "place";
const FORKS = "forks";

export class Lineage {
  readonly #db: Database;
  readonly #guard: WriteGuard;
  /** The database's location: the address and directory at which it is running. If undefined, moves are not tracked. */
  readonly #place: string | undefined;
  #forks: Heads;
  /**
   * A starting agent compares its database with the backups in the object store. It sets this if they have later
   * versions of this very database (`old-copy`), or if the store did not respond (`unconfirmed`).
   */
  storeDoubt: "old-copy" | "unconfirmed" | undefined;

  constructor(db: Database, guard: WriteGuard, place: string | undefined) {
    this.#db = db;
    this.#guard = guard;
    this.#place = place;
    this.#forks = new Map(Object.entries(JSON.parse(readMeta(db, FORKS) ?? "{}") as Record<OriginId, number>));
    if (readMeta(db, PLACE) === undefined) this.recordLocation(db);
  }

  /** Whether the database got its id at another address or in another directory, where a copy may still be using it. */
  get hasMoved(): boolean {
    return this.#place !== undefined && this.#guard.read(() => readMeta(this.#db, PLACE)) !== this.#place;
  }

  /** Call it in the transaction that gives the database a new id. */
  recordLocation(db: Database): void {
    if (this.#place !== undefined) writeMeta(db, PLACE, this.#place);
  }

  /** For each former id of this database, the version after which peers may hold different content. */
  get forks(): Heads {
    return this.#forks;
  }

  setForks(forks: Heads): void {
    this.#guard.write(() => writeMeta(this.#db, FORKS, JSON.stringify(Object.fromEntries(forks))));
    this.#forks = forks;
  }
}

/**
 * An alternative to `recordLocation` for a caller that gives the database a new id without a `Lineage`. The constructor
 * then records the location at which the database is next opened.
 */
export function forgetLocation(db: Database): void {
  dropMeta(db, PLACE);
}
