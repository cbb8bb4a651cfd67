/**
 * Maintains the database's version vector. An origin is the id under which one database writes, and its versions are
 * its numbered transactions. For each origin, this class tracks the versions that the local database has applied
 * ("holds"), the latest timestamp, and a small local index that rows store in place of the long id.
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
  Ranges,
} from "@patina/base";
import type { Database } from "@patina/sqlite";
import { FIRST_LINK, type Link } from "./hash-chain.js";
import { SharedStatement } from "../sqlite/shared-statement.js";

const INSERT = new SharedStatement(
  "INSERT INTO _patina_origins (origin, head, gaps, owed, hlc, linked, chain) VALUES (?, 0, '', 0, 0, 0, 0)",
);
const UPDATE = new SharedStatement(
  "UPDATE _patina_origins SET head = ?, gaps = ?, owed = ?, hlc = ?, linked = ?, chain = ? WHERE idx = ?",
);

/** `owed` stores `OriginState.dependsOn`, while `linked` and `chain` store the version and the hash of its `link`. */
const COLUMNS = "idx, origin, head, gaps, owed, hlc, linked, chain";
const READ = new SharedStatement(`SELECT ${COLUMNS} FROM _patina_origins WHERE origin = ?`, (it) =>
  it.raw().safeIntegers(true),
);

type Stored = [bigint, string, bigint, string, bigint, bigint, linked: bigint | null, chain: bigint];

interface OriginState {
  readonly index: number;
  readonly origin: OriginId;
  /** The applied versions: all up to `head`, except for the `gaps`. */
  holding: Holding;
  /**
   * The replica is incomplete until it holds this origin's versions up to this one, because a peer may have omitted
   * rows that those versions had overwritten.
   */
  dependsOn: number;
  /** The end of the origin's hash chain. It is undefined if the latest version arrived without its original bytes. */
  link: Link | undefined;
  /** The origin's latest timestamp. After a restart, the local clock continues above it. */
  hlc: Hlc;
}

export class Origins {
  readonly #db: Database;
  readonly #byOrigin = new Map<OriginId, OriginState>();
  readonly #byIndex = new Map<number, OriginState>();
  /** The origins that the next `flush` has to write. */
  readonly #changed = new Set<OriginState>();
  /** The origins of the last `flush`, whose commit may still have failed. */
  #flushed: readonly OriginState[] = [];
  /** The holdings of all origins, in the read-only form that the replication code uses. */
  readonly #held = new HeldTable();
  /** Origins with a dependency that is not held. */
  readonly #incomplete = new Set<OriginState>();

  constructor(db: Database) {
    this.#db = db;
    const statement = db.prepare(`SELECT ${COLUMNS} FROM _patina_origins ORDER BY idx`);
    for (const row of statement.raw().safeIntegers(true).all() as Stored[]) this.#remember(originStateOf(row));
  }

  /** Reloads the origins that a rolled-back transaction may have changed. */
  reload(): void {
    const staleStates = new Set([...this.#flushed, ...this.#changed]);
    this.#changed.clear();
    this.#flushed = [];
    for (const state of staleStates) {
      this.#byOrigin.delete(state.origin);
      this.#byIndex.delete(state.index);
      this.#incomplete.delete(state);
    }
    for (const { origin } of staleStates) {
      const row = READ.on(this.#db).get(origin) as Stored | undefined;
      if (row === undefined) this.#held.set(origin, NO_HOLDING);
      else this.#remember(originStateOf(row));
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

  /** Returns the latest timestamp of any held version or merged row, optionally ignoring one node's writes. */
  highWater(exceptOfNode?: string): Hlc {
    let high = 0n;
    for (const [origin, { hlc }] of this.#byOrigin)
      if (hlc > high && (exceptOfNode === undefined || originNode(origin) !== exceptOfNode)) high = hlc;
    return high;
  }

  /** Returns the origin's local index, and assigns one on first use. Call it inside a transaction. */
  indexOf(origin: OriginId, db: Database): number {
    const state = this.#byOrigin.get(origin);
    if (state !== undefined) return state.index;
    const { lastInsertRowid } = INSERT.on(db).run(origin);
    const fresh = { origin, holding: NO_HOLDING, dependsOn: 0, hlc: 0n, link: FIRST_LINK };
    const added = this.#remember({ index: Number(lastInsertRowid), ...fresh });
    this.#changed.add(added); // This lets `reload` remove the index after a rollback.
    return added.index;
  }

  /** Returns the origin's local index, without assigning one. */
  knownIndex(origin: OriginId): number | undefined {
    return this.#byOrigin.get(origin)?.index;
  }

  /** Re-keys `heads` by local index, and leaves out unknown origins. */
  byIndex(heads: Heads): Map<number, number> {
    const entries = [...heads].map(([origin, head]) => [this.knownIndex(origin), head] as const);
    return new Map(entries.filter((it): it is [number, number] => it[0] !== undefined));
  }

  originOf(index: number): OriginId {
    return must(this.#byIndex.get(index), `an origin numbered ${index}`).origin;
  }

  /** Marks versions as held. The next `flush` of the same transaction writes it to disk. */
  hold(origin: OriginId, versions: Ranges, hlc: Hlc, db: Database): void {
    this.indexOf(origin, db); // Registers the origin if it is new.
    const state = must(this.#byOrigin.get(origin), "an origin just numbered");
    state.holding = withVersions(state.holding, versions);
    if (hlc > state.hlc) state.hlc = hlc;
    this.#changed.add(state);
    this.#updateDerivedState(state);
  }

  /** Records the timestamp of a row that was merged from a snapshot, without marking its version as held. */
  noteStamp(origin: OriginId, hlc: Hlc): void {
    const state = must(this.#byOrigin.get(origin), "an origin with a merged row");
    if (hlc <= state.hlc) return;
    state.hlc = hlc;
    this.#changed.add(state);
  }

  /** The end of the origin's hash chain; undefined if it is not known. */
  link(origin: OriginId): Link | undefined {
    const state = this.#byOrigin.get(origin);
    return state === undefined ? FIRST_LINK : state.link;
  }

  /** Records the hash chain's link for the version just applied. Pass undefined if the version arrived without one. */
  setLink(origin: OriginId, link: Link | undefined): void {
    const state = must(this.#byOrigin.get(origin), "an origin that is held");
    state.link = link;
    this.#changed.add(state);
  }

  /** Records that the replica is incomplete until it holds the origin's versions up to `head`. */
  dependOn(origin: OriginId, head: number, db: Database): void {
    this.indexOf(origin, db); // Registers the origin if it is new.
    const state = must(this.#byOrigin.get(origin), "an origin just numbered");
    if (head <= state.dependsOn || holdsUpTo(state.holding, head)) return;
    state.dependsOn = head;
    this.#changed.add(state);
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
    this.#changed.add(state);
    this.#updateDerivedState(state);
  }

  /** Returns each origin's latest version that the database either holds or depends on. */
  dependencies(): Map<OriginId, number> {
    return new Map([...this.#byOrigin.values()].map((it) => [it.origin, Math.max(it.holding.head, it.dependsOn)]));
  }

  /** Writes the changed origins. Call it inside the transaction, before its commit. */
  flush(db: Database): void {
    const statement = UPDATE.on(db);
    for (const { holding, dependsOn, hlc, link, index } of this.#changed) {
      const chain = BigInt.asIntN(64, link?.chain ?? 0n);
      statement.run(holding.head, holding.gaps.toString(), dependsOn, hlc, link?.version ?? null, chain, index);
    }
    this.#flushed = [...this.#changed];
    this.#changed.clear();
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

function originStateOf([index, origin, head, gaps, dependsOn, hlc, linked, chain]: Stored): OriginState {
  const holding = { head: Number(head), gaps: Ranges.parse(gaps) };
  const link = linked === null ? undefined : { version: Number(linked), chain: BigInt.asUintN(64, chain) };
  return { index: Number(index), origin, holding, dependsOn: Number(dependsOn), hlc, link };
}
