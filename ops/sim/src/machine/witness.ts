/**
 * Sits between agent and store, passes every call on, and reports commits, their effect on rows, and changes that were applied
 * out of order. The checkers judge by these reports, which agent and store do not know of.
 */
import type { DatabasePort } from "@patina/replication";
import {
  AppError,
  type ApplyOutcome,
  type Change,
  type ChangedRow,
  type EmptyVersions,
  type Heads,
  type Hlc,
  hlcFromMs,
  type Holdings,
  holds,
  type OriginId,
  type Ownership,
  Ranges,
  type SqlValue,
  type Write,
  type WriteOutcome,
} from "@patina/base";
import type { GossipConfig } from "@patina/gossip";
import { encodeKey, type ReplicatedDatabase } from "@patina/database";
import type { PathName } from "../coverage/paths.ts";
import { TABLE_COLUMNS } from "./schema.ts";

/** A row after a commit. Without `text`, the commit deleted it. */
export interface WrittenRow {
  readonly table: string;
  readonly key: string;
  readonly epoch: number;
  readonly owner: string | undefined;
  readonly text: string | undefined;
}

/** For a row without an owner, or a missing one. */
const UNOWNED: Ownership = { epoch: 0, owner: undefined };

/** A member may forget deletions stamped before this time, while it holds these versions and waits for these copies. */
export interface ChanceToForget {
  readonly before: Hlc;
  readonly holdings: Holdings;
  readonly copies: readonly OriginId[];
}

export interface WitnessReport {
  committed(change: Change, rows: readonly WrittenRow[]): void;
  /** Reports a broken rule by its letter. */
  violated(rule: string, what: string): void;
  mayForget(chance: ChanceToForget): void;
  tookPath(path: PathName): void;
}

export class Witness implements DatabasePort {
  readonly #database: ReplicatedDatabase;
  readonly #gossip: GossipConfig;
  readonly #report: WitnessReport;
  /** The node's wall clock during the present step. */
  wallMs = 0;
  #hasWritten = true;

  constructor(database: ReplicatedDatabase, gossip: GossipConfig, report: WitnessReport) {
    this.#database = database;
    this.#gossip = gossip;
    this.#report = report;
  }

  takeWritten(): boolean {
    const hasWritten = this.#hasWritten;
    this.#hasWritten = false;
    return hasWritten;
  }

  get origin(): OriginId {
    return this.#database.origin;
  }

  renew(): void {
    this.#hasWritten = true;
    this.#database.renew();
    this.#report.tookPath("a database got a new id");
  }

  get lineage(): DatabasePort["lineage"] {
    return this.#database.lineage;
  }

  get chains(): DatabasePort["chains"] {
    return this.#database.chains;
  }

  get cluster(): DatabasePort["cluster"] {
    return this.#database.cluster;
  }

  get isComplete(): boolean {
    return this.#database.isComplete;
  }

  get merges(): DatabasePort["merges"] {
    const { merges } = this.#database;
    return {
      hasAllRows: () => merges.hasAllRows(),
      reset: () => merges.reset(),
      mark: (changes) => merges.mark(changes),
      sweep: (versions, horizon, rowsMax) => {
        this.#hasWritten = true;
        const swept = merges.sweep(versions, horizon, rowsMax);
        if (swept.rows.length > 0) this.#report.tookPath("an outdated copy removed deleted rows");
        return swept;
      },
      finish: (held, forgetting) => {
        this.#hasWritten = true;
        merges.finish(held, forgetting);
      },
      giveUp: (origins) => {
        this.#hasWritten = true;
        const hasUnheld = merges.giveUp(origins);
        this.#report.tookPath("what a lost node left owing was made up for");
        if (hasUnheld) this.#report.tookPath("rows of a lost node stayed without their version");
        return hasUnheld;
      },
    };
  }

  digest(): string {
    return this.#database.digest();
  }

  get members(): DatabasePort["members"] {
    return this.#database.members;
  }

  get isDurable(): boolean {
    return this.#database.isDurable;
  }

  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    this.#hasWritten = true;
    const outcomes = this.#database.commit(writes, wallMs);
    for (const outcome of outcomes) {
      if (outcome.ok && outcome.change !== undefined) {
        this.#report.committed(
          outcome.change,
          outcome.rows.flatMap((row) => this.#read(row)),
        );
      }
    }
    return outcomes;
  }

  apply(changes: readonly Change[], empties: readonly EmptyVersions[], owed: Heads): ApplyOutcome {
    this.#hasWritten = true;
    const before = this.#database.holdings();
    const latest = this.#latestAccepted();
    for (const { origin, version, hlc } of changes) {
      if (holds(before.get(origin), version)) this.#report.violated("B1", `version ${version} of ${origin} came twice`);
      if (hlc > latest) this.#report.violated("H1", `version ${version} of ${origin} was applied before its time`);
    }
    const outcome = this.#database.apply(changes, empties, owed);
    if (owed.size > 0) this.#report.tookPath("a gap was filled from a peer's rows");
    if (empties.length > 0) this.#report.tookPath("versions with nothing left to say were skipped");
    this.#checkPrefixes(changes, before);
    return outcome;
  }

  snapshot(after: Uint8Array | undefined, bytesMax: number): ReturnType<DatabasePort["snapshot"]> {
    return this.#database.snapshot(after, bytesMax);
  }

  join(changes: readonly Change[], owed: Heads): ApplyOutcome {
    this.#hasWritten = true;
    const latest = this.#latestAccepted();
    for (const { origin, version, hlc } of changes) {
      if (hlc > latest)
        this.#report.violated("H1", `rows of version ${version} of ${origin} were joined before their time`);
    }
    const before = [...this.#database.holdings()].map(([origin, { head }]) => `${origin}:${head}`).join();
    const outcome = this.#database.join(changes, owed);
    const after = [...this.#database.holdings()].map(([origin, { head }]) => `${origin}:${head}`).join();
    if (before !== after) this.#report.violated("C7", "a piece of a snapshot counted as held");
    this.#report.tookPath("a member took a peer's rows");
    return outcome;
  }

  quarantinedIn(origin: OriginId): Ranges {
    return this.#database.quarantinedIn(origin);
  }

  dependencies(): Heads {
    return this.#database.dependencies();
  }

  get held(): DatabasePort["held"] {
    return this.#database.held;
  }

  holdings(): Holdings {
    return this.#database.holdings();
  }

  highWater(): Hlc {
    return this.#database.highWater();
  }

  extract(...request: Parameters<DatabasePort["extract"]>): ReturnType<DatabasePort["extract"]> {
    return this.#database.extract(...request);
  }

  comparableDigest(): string | undefined {
    return this.#database.comparableDigest();
  }

  makeDurable(): void {
    this.#hasWritten = true;
    this.#database.makeDurable();
  }

  get deletions(): DatabasePort["deletions"] {
    const { deletions } = this.#database;
    return {
      startPurge: (heads, before, beforeIfMany, settled) => {
        this.#report.tookPath("a version was known to be everywhere");
        this.#report.mayForget({ before: beforeIfMany, holdings: this.holdings(), copies: this.members.copies() });
        deletions.startPurge(heads, before, beforeIfMany, settled);
      },
      latestPurgedVersions: () => deletions.latestPurgedVersions(),
      get horizon() {
        return deletions.horizon;
      },
      versionsHeldAtPurge: () => deletions.versionsHeldAtPurge(),
      areMany: () => deletions.areMany(),
      pause: () => deletions.pause(),
      noteCaughtUp: () => {
        this.#hasWritten ||= deletions.isFromCheckpoint;
        deletions.noteCaughtUp();
      },
    };
  }

  maintain(keysMax: number): boolean {
    const before = this.#tombstones();
    try {
      const isMore = this.#database.maintain(keysMax);
      if (isMore) this.#hasWritten = true;
      if (this.#tombstones() < before) this.#report.tookPath("a deletion was forgotten");
      return isMore;
    } catch (thrown) {
      if (thrown instanceof AppError && thrown.code === "store-failed") return false; // The next step reports the error.
      throw thrown;
    }
  }

  /** Applying a change must not open a gap: all earlier versions are there, except those that a snapshot left out. */
  #checkPrefixes(touched: readonly { readonly origin: OriginId }[], before: Holdings): void {
    const holdings = this.#database.holdings();
    for (const { origin } of touched) {
      const gaps = holdings.get(origin)?.gaps ?? Ranges.empty;
      const isNew = !gaps.subtract(before.get(origin)?.gaps ?? Ranges.empty).isEmpty;
      if (isNew) this.#report.violated("B1", `${origin} was applied with a gap`);
    }
  }

  #latestAccepted(): Hlc {
    const wall = hlcFromMs(this.wallMs);
    const high = this.#database.highWater();
    return (wall > high ? wall : high) + hlcFromMs(this.#gossip.aheadMaxMs);
  }

  #tombstones(): number {
    return Number(this.#database.read("SELECT count(*) FROM _patina_tombstones")[0]?.[0] ?? 0);
  }

  #read({ table, key, kind }: ChangedRow): WrittenRow[] {
    const columns = TABLE_COLUMNS.get(table);
    if (columns === undefined) return [];
    const row = this.#database.read(`SELECT ${columns} FROM ${table} WHERE id = ?`, key)[0];
    if ((row === undefined) !== (kind === "delete"))
      this.#report.violated("C5", `a commit of ${table} is not what is there`);
    const { epoch, owner } = table === "leases" ? this.#ownership(table, key) : UNOWNED;
    return [{ table, key: String(key[0]), epoch, owner, text: row?.map(String).join("|") }];
  }

  /** A deleted row has no owner, but its epoch decides whether a later write wins. */
  #ownership(table: string, key: readonly SqlValue[]): Ownership {
    const owned = this.#database.ownership(table, key);
    if (owned !== undefined) return owned;
    const sql = "SELECT epoch FROM _patina_tombstones WHERE tbl = ? AND key = ?";
    return { epoch: Number(this.#database.read(sql, [table, encodeKey(key)])[0]?.[0] ?? 0), owner: undefined };
  }
}
