/** What a database remembers about other copies of itself. `LineagePort` in the agent package describes each member. */
import type { Heads, OriginId } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { WriteGuard } from "../sqlite/write-guard.js";
import { dropMeta, readMeta, writeMeta } from "../tables/layout.js";

/** Keys in `_patina_meta`. */
const PLACE = "place";
const FORKS = "forks";

export class Lineage {
  readonly #db: Database;
  readonly #guard: WriteGuard;
  readonly #place: string | undefined;
  #forks: Heads;
  storeDoubt: "old-copy" | "unconfirmed" | undefined;

  constructor(db: Database, guard: WriteGuard, place: string | undefined) {
    this.#db = db;
    this.#guard = guard;
    this.#place = place;
    this.#forks = new Map(Object.entries(JSON.parse(readMeta(db, FORKS) ?? "{}") as Record<OriginId, number>));
    if (readMeta(db, PLACE) === undefined) this.notePlace(db);
  }

  get hasMoved(): boolean {
    return this.#place !== undefined && this.#guard.read(() => readMeta(this.#db, PLACE)) !== this.#place;
  }

  /** Call it in the transaction that gives the database a new id. */
  notePlace(db: Database): void {
    if (this.#place !== undefined) writeMeta(db, PLACE, this.#place);
  }

  get forks(): Heads {
    return this.#forks;
  }

  setForks(forks: Heads): void {
    this.#guard.write(() => writeMeta(this.#db, FORKS, JSON.stringify(Object.fromEntries(forks))));
    this.#forks = forks;
  }
}

/** A new id has not been used anywhere. */
export function forgetPlace(db: Database): void {
  dropMeta(db, PLACE);
}
