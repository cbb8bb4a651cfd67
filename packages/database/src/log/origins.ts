/**
 * Maintains the database's version vector. An origin is the id under which one database writes, and its versions are
 * its numbered transactions. For each origin, this class tracks the versions that the local database has applied
 * ("holds"), the latest timestamp, and a small local index that rows store in place of the long id.
 *
 * A holding such as `{ head: 9, gaps: 4-5 }` means versions 1-3 and 6-9. The replica can also depend on versions that
 * it lacks: if a peer sends version 9 without a row that version 12 has overwritten, the replica is incomplete until it
 * holds the versions up to 12.
 *
 * The data is an in-memory mirror of the table `_patina_origins`. Changes are written by `flush` in the transaction
 * that applies the version, and undone by `reload` if that transaction fails.
 */
import {
  type Heads,
  HeldTable,
  type HeldVersions,
  type Hlc,
  withVersions,
  type Holding,
  originNode,
  type Holdings,
  holdsUpTo,
  must,
  NO_HOLDING,
  type OriginId,
  type Ranges,
} from "@patina/base";
import type { Database } from "@patina/sqlite";
import { FIRST_LINK, type Link } from "./hash-chain.ts";
import { insertOrigin, type OriginState, readAllOrigins, readOrigin, updateOrigins } from "./origin-table.ts";

export class Origins {
  readonly #db: Database;
  readonly #byOrigin = new Map<OriginId, OriginState>();
  readonly #byIndex = new Map<number, OriginState>();
  /** The origins that the next `flush` has to write. */
  readonly #unflushed = new Set<OriginState>();
  /** The origins of the last `flush`, whose commit may still have failed. */
  #lastFlushed: readonly OriginState[] = [];
  /** The holdings of all origins, in the read-only form that the replication code uses. */
  readonly #held = new HeldTable();
  /** The origins for which this replica is still waiting for versions up to `dependsOn`. */
  readonly #incomplete = new Set<OriginState>();

  constructor(db: Database) {
    this.#db = db;
    for (const state of readAllOrigins(db)) this.#remember(state);
  }

  /** Writes the changed origins. Call it inside the transaction, before its commit. */
  flush(db: Database): void {
    updateOrigins(db, this.#unflushed);
    this.#lastFlushed = [...this.#unflushed];
    this.#unflushed.clear();
  }

  /** Reloads the origins that a rolled-back transaction may have changed. */
  reload(): void {
    const staleStates = new Set([...this.#lastFlushed, ...this.#unflushed]);
    this.#unflushed.clear();
    this.#lastFlushed = [];
    for (const state of staleStates) {
      this.#byOrigin.delete(state.origin);
      this.#byIndex.delete(state.index);
      this.#incomplete.delete(state);
    }
    for (const { origin } of staleStates) {
      const stored = readOrigin(this.#db, origin);
      if (stored === undefined) this.#held.set(origin, NO_HOLDING);
      else this.#remember(stored);
    }
  }

  get held(): HeldVersions {
    return this.#held;
  }

  /** The held versions by origin. The returned map never changes. */
  holdings(): Holdings {
    return this.#held.all();
  }

  holding(origin: OriginId): Holding {
    return this.#byOrigin.get(origin)?.holding ?? NO_HOLDING;
  }

  /** Returns the latest timestamp of any write that has arrived here, optionally ignoring one node's writes. */
  latestTimestamp(exceptOfNode?: string): Hlc {
    let high = 0n;
    for (const [origin, { hlc }] of this.#byOrigin) {
      if (hlc <= high) continue;
      if (exceptOfNode === undefined || originNode(origin) !== exceptOfNode) high = hlc;
    }
    return high;
  }

  /** Call it inside a transaction, because a new origin is inserted at once. */
  getOrAssignIndex(origin: OriginId, db: Database): number {
    return this.#getOrAdd(origin, db).index;
  }

  /** Returns the origin's local index, without assigning one. */
  knownIndex(origin: OriginId): number | undefined {
    return this.#byOrigin.get(origin)?.index;
  }

  /** Converts a map of origin id → version to one of local index → version, and leaves out unknown origins. */
  byIndex(heads: Heads): Map<number, number> {
    const headsByIndex = new Map<number, number>();
    for (const [origin, head] of heads) {
      const index = this.knownIndex(origin);
      if (index !== undefined) headsByIndex.set(index, head);
    }
    return headsByIndex;
  }

  originOf(index: number): OriginId {
    return must(this.#byIndex.get(index), `an origin numbered ${index}`).origin;
  }

  /** The caller must `flush` in the same transaction. */
  markHeld(origin: OriginId, versions: Ranges, hlc: Hlc, db: Database): void {
    const state = this.#getOrAdd(origin, db);
    state.holding = withVersions(state.holding, versions);
    if (hlc > state.hlc) state.hlc = hlc;
    this.#unflushed.add(state);
    this.#updateDerivedState(state);
  }

  /** Records the timestamp of a row that was merged from a snapshot, without marking its version as held. */
  observeTimestamp(origin: OriginId, hlc: Hlc): void {
    const state = must(this.#byOrigin.get(origin), "an origin with a merged row");
    if (hlc <= state.hlc) return;
    state.hlc = hlc;
    this.#unflushed.add(state);
  }

  /**
   * Returns the running hash of the origin's transactions, with the last version that it covers. It reveals when two
   * databases write under one id. An origin that has not been seen yet has the starting value, `FIRST_LINK`. Returns
   * undefined if the origin is known, but its hash is not.
   */
  latestHashLink(origin: OriginId): Link | undefined {
    const state = this.#byOrigin.get(origin);
    return state === undefined ? FIRST_LINK : state.link;
  }

  /** Records the running hash for the version just applied. Pass undefined if the version arrived without one. */
  setLatestHashLink(origin: OriginId, link: Link | undefined): void {
    const state = must(this.#byOrigin.get(origin), "an origin that is held");
    state.link = link;
    this.#unflushed.add(state);
  }

  /** Records that the replica is incomplete until it holds the origin's versions up to `head`. */
  dependOn(origin: OriginId, head: number, db: Database): void {
    const state = this.#getOrAdd(origin, db);
    if (head <= state.dependsOn || holdsUpTo(state.holding, head)) return;
    state.dependsOn = head;
    this.#unflushed.add(state);
    this.#updateDerivedState(state);
  }

  /** Whether the database holds every version that its rows depend on. */
  get isComplete(): boolean {
    return this.#incomplete.size === 0;
  }

  /** Stops waiting for the origin's missing versions, for example because their writer is permanently lost. */
  dropDependency(origin: OriginId): void {
    const state = must(this.#byOrigin.get(origin), "an origin with a dependency");
    state.dependsOn = 0;
    this.#unflushed.add(state);
    this.#updateDerivedState(state);
  }

  /** Returns each origin's latest version that the database either holds or depends on. */
  dependencies(): Map<OriginId, number> {
    return new Map([...this.#byOrigin.values()].map((it) => [it.origin, Math.max(it.holding.head, it.dependsOn)]));
  }

  #getOrAdd(origin: OriginId, db: Database): OriginState {
    const state = this.#byOrigin.get(origin);
    if (state !== undefined) return state;
    const added = this.#remember(insertOrigin(db, origin));
    this.#unflushed.add(added); // This lets `reload` remove the index after a rollback.
    return added;
  }

  #updateDerivedState(state: OriginState): void {
    this.#held.set(state.origin, state.holding);
    if (holdsUpTo(state.holding, state.dependsOn)) this.#incomplete.delete(state);
    else this.#incomplete.add(state);
  }

  #remember(state: OriginState): OriginState {
    this.#byOrigin.set(state.origin, state);
    this.#byIndex.set(state.index, state);
    this.#updateDerivedState(state);
    return state;
  }
}
