/**
 * Every origin that this database knows: its held versions, its latest stamp, and the dense number that rows use for it
 * in their clocks. Memory mirrors the table `_patina_origins`, and changes in the transaction that applies a version,
 * or not at all.
 */
import {
  type Heads,
  HeldTable,
  type HeldVersions,
  type Hlc,
  holdAlso,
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

const COLUMNS = "idx, origin, head, gaps, owed, hlc, linked, chain";
const READ = new SharedStatement(`SELECT ${COLUMNS} FROM _patina_origins WHERE origin = ?`, (it) =>
  it.raw().safeIntegers(true),
);

type Stored = [bigint, string, bigint, string, bigint, bigint, linked: bigint | null, chain: bigint];

interface Known {
  readonly index: number;
  readonly origin: OriginId;
  holding: Holding;
  /** A dependency: some rows were read back from a peer that had applied this origin's versions up to this one. */
  dependsOn: number;
  /**
   * The hash chain at the last version that was applied with its original bytes. Undefined if a later version was read
   * back from rows.
   */
  link: Link | undefined;
  /** The origin's latest stamp. A restarted clock continues above it. */
  hlc: Hlc;
}

export class Origins {
  readonly #db: Database;
  readonly #byOrigin = new Map<OriginId, Known>();
  readonly #byIndex = new Map<number, Known>();
  readonly #changed = new Set<Known>();
  /** The origins of the last `flush`, whose commit may still have failed. */
  #flushed: readonly Known[] = [];
  readonly #held = new HeldTable();
  /** Origins with a dependency that is not held. */
  readonly #incomplete = new Set<Known>();

  constructor(db: Database) {
    this.#db = db;
    const statement = db.prepare(`SELECT ${COLUMNS} FROM _patina_origins ORDER BY idx`);
    for (const row of statement.raw().safeIntegers(true).all() as Stored[]) this.#remember(knownOf(row));
  }

  /** After a rollback, reads the origins again that the transaction may have changed. */
  reload(): void {
    const suspects = new Set([...this.#flushed, ...this.#changed]);
    this.#changed.clear();
    this.#flushed = [];
    for (const known of suspects) {
      this.#byOrigin.delete(known.origin);
      this.#byIndex.delete(known.index);
      this.#incomplete.delete(known);
    }
    for (const { origin } of suspects) {
      const row = READ.on(this.#db).get(origin) as Stored | undefined;
      if (row === undefined) this.#held.set(origin, NO_HOLDING);
      else this.#remember(knownOf(row));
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

  /** The highest stamp of any held version or merged row. */
  highWater(exceptOfNode?: string): Hlc {
    let high = 0n;
    for (const [origin, { hlc }] of this.#byOrigin)
      if (hlc > high && (exceptOfNode === undefined || originNode(origin) !== exceptOfNode)) high = hlc;
    return high;
  }

  /** The origin's dense number, assigned at its first use. Call it inside a transaction. */
  indexOf(origin: OriginId, db: Database): number {
    const known = this.#byOrigin.get(origin);
    if (known !== undefined) return known.index;
    const { lastInsertRowid } = INSERT.on(db).run(origin);
    const fresh = { origin, holding: NO_HOLDING, dependsOn: 0, hlc: 0n, link: FIRST_LINK };
    const added = this.#remember({ index: Number(lastInsertRowid), ...fresh });
    this.#changed.add(added); // A rollback takes the number back.
    return added.index;
  }

  /** The dense number, if the origin has one. */
  knownIndex(origin: OriginId): number | undefined {
    return this.#byOrigin.get(origin)?.index;
  }

  /** The same versions by dense number, without unknown origins. */
  byIndex(heads: Heads): Map<number, number> {
    const known = [...heads].map(([origin, head]) => [this.knownIndex(origin), head] as const);
    return new Map(known.filter((it): it is [number, number] => it[0] !== undefined));
  }

  originOf(index: number): OriginId {
    return must(this.#byIndex.get(index), `an origin numbered ${index}`).origin;
  }

  /** Marks versions as held. The next `flush` of the same transaction writes it to disk. */
  hold(origin: OriginId, versions: Ranges, hlc: Hlc, db: Database): void {
    this.indexOf(origin, db);
    const known = must(this.#byOrigin.get(origin), "an origin just numbered");
    known.holding = holdAlso(known.holding, versions);
    if (hlc > known.hlc) known.hlc = hlc;
    this.#changed.add(known);
    this.#follow(known);
  }

  /**
   * Records a stamp of the origin without holding its version, since one of its rows was merged. Written like `hold`.
   */
  noteStamp(origin: OriginId, hlc: Hlc): void {
    const known = must(this.#byOrigin.get(origin), "an origin with a merged row");
    if (hlc <= known.hlc) return;
    known.hlc = hlc;
    this.#changed.add(known);
  }

  /** The end of the origin's hash chain; undefined if it is not known. */
  link(origin: OriginId): Link | undefined {
    const known = this.#byOrigin.get(origin);
    return known === undefined ? FIRST_LINK : known.link;
  }

  /** Records the hash chain at the version just held; undefined if it was read back from rows. Written like `hold`. */
  setLink(origin: OriginId, link: Link | undefined): void {
    const known = must(this.#byOrigin.get(origin), "an origin that is held");
    known.link = link;
    this.#changed.add(known);
  }

  /** Records that the rows depend on the origin's versions up to `head`. Written like `hold`. */
  dependOn(origin: OriginId, head: number, db: Database): void {
    this.indexOf(origin, db);
    const known = must(this.#byOrigin.get(origin), "an origin just numbered");
    if (head <= known.dependsOn || holdsUpTo(known.holding, head)) return;
    known.dependsOn = head;
    this.#changed.add(known);
    this.#follow(known);
  }

  /** Whether all versions are held that the rows depend on. */
  get isComplete(): boolean {
    return this.#incomplete.size === 0;
  }

  /** Written like `hold`. */
  dropDependency(origin: OriginId): void {
    const known = must(this.#byOrigin.get(origin), "an origin with a dependency");
    known.dependsOn = 0;
    this.#changed.add(known);
    this.#follow(known);
  }

  /** By origin, the last version that is held or that the rows depend on. */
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

  #follow(known: Known): void {
    this.#held.set(known.origin, known.holding);
    if (holdsUpTo(known.holding, known.dependsOn)) this.#incomplete.delete(known);
    else this.#incomplete.add(known);
  }

  #remember(known: Known): Known {
    this.#byOrigin.set(known.origin, known);
    this.#byIndex.set(known.index, known);
    this.#follow(known);
    return known;
  }
}

function knownOf([index, origin, head, gaps, dependsOn, hlc, linked, chain]: Stored): Known {
  const holding = { head: Number(head), gaps: Ranges.parse(gaps) };
  const link = linked === null ? undefined : { version: Number(linked), chain: BigInt.asUintN(64, chain) };
  return { index: Number(index), origin, holding, dependsOn: Number(dependsOn), hlc, link };
}
