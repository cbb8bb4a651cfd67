/**
 * Keeps the cluster's roster, the replicated list of its members, and caches it in memory. Each node adds ("enlists")
 * itself with its database id before it sends any other change. Tombstones are purged only when every database on the
 * roster has them, so a node that is permanently gone must be evicted, or the others would wait for ever. An evicted
 * node that returns enlists again.
 *
 * The table holds several kinds of rows, told apart by their key in the column `node`. For a node n1:
 *
 *   key          meaning                                      column `db`       column `evicted`
 *   n1           n1 is or was a member                        its database id   1 once it is evicted
 *   n1/gone      a departure: n1 is down, but may return      how it went       always 1
 *   n1/dropped   n1 was not running during the last restore   empty             always 1
 *   event/…      an entry of the event log, which this file ignores
 *
 * The rows with `evicted = 0` are therefore exactly the roster. Methods that return a `RowWrite` change nothing
 * themselves: the caller commits the write.
 */
import { type DbId, type Hlc, hlcToMs, type NodeId, originId, type OriginId, type RowWrite } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { MEMBER_RECORDS } from "../records/cluster-records.ts";
import { rowsTable } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/** A system table, which users cannot write to. */
export const MEMBERS_TABLE: TableSchema = parseSystemTable(
  `CREATE TABLE _patina_members (
      node TEXT NOT NULL PRIMARY KEY,
      db TEXT NOT NULL DEFAULT '',
      evicted INTEGER NOT NULL DEFAULT 0)`,
);

export const MEMBERS_TABLE_NAME = MEMBERS_TABLE.name;

const { member: MEMBER, departure: DEPARTURE, absentAtRestore: ABSENT_AT_RESTORE } = MEMBER_RECORDS;
const EVENT_KEYS = [MEMBER_RECORDS.event.key, MEMBER_RECORDS.eventEnd.key, MEMBER_RECORDS.outage.key];

interface MemberEntry {
  /** The member's database id. The row of a departure stores its details here instead. */
  readonly db: DbId;
  readonly isEvicted: boolean;
  /** When this row was written. */
  readonly hlc: Hlc;
}

type Row = { node: NodeId; db: DbId; evicted: bigint; hlc: Hlc };

/** Lists of the enlisted members, in the order of their ids. */
interface Lists {
  readonly roster: readonly NodeId[];
  readonly voters: readonly NodeId[];
  readonly copies: readonly OriginId[];
}

/** The rows of evicted members accumulate for ever, so no method except `evicted` may iterate over them. */
export class Members {
  readonly #read: PreparedStatement;
  readonly #self: { readonly node: NodeId; db: DbId };
  /** All rows except events, by key. Rows that are not members, such as departures, are always flagged as evicted. */
  readonly #rowsByKey = new Map<NodeId, MemberEntry>();
  readonly #enlisted = new Map<NodeId, MemberEntry>();
  /** Built on demand, and discarded whenever a row changes. */
  #lists: Lists | undefined;

  constructor(db: Database, self: { readonly node: NodeId; readonly db: DbId }) {
    const select = `SELECT node, db, evicted, _patina_hlc AS hlc FROM ${rowsTable(MEMBERS_TABLE.name)}`;
    this.#read = db.prepare(`${select} WHERE node = ?`).safeIntegers(true);
    this.#self = { ...self };
    const isEvent = EVENT_KEYS.map(({ sql }) => sql).join(" OR ");
    const rows = db.prepare(`${select} WHERE NOT (${isEvent})`).safeIntegers(true).all() as Row[];
    for (const row of rows) this.#cacheRow(row);
  }

  setOwnDbId(db: DbId): void {
    this.#self.db = db;
  }

  /** Refreshes the cache. Call it after the row with this key has changed. */
  reload(rowKey: string): void {
    if (EVENT_KEYS.some((key) => key.partsIn(rowKey) !== undefined)) return;
    const row = this.#read.get(rowKey) as Row | undefined;
    this.#rowsByKey.delete(rowKey);
    this.#enlisted.delete(rowKey);
    if (row !== undefined) this.#cacheRow(row);
    this.#lists = undefined;
  }

  #cacheRow({ node, db, evicted, hlc }: Row): void {
    const entry = { db, isEvicted: evicted !== 0n, hlc };
    this.#rowsByKey.set(node, entry);
    if (!entry.isEvicted) this.#enlisted.set(node, entry);
  }

  get #currentLists(): Lists {
    if (this.#lists !== undefined) return this.#lists;
    const roster = [...this.#enlisted.keys()].sort();
    const voters = roster.filter((node) => this.departure(node) === undefined);
    const copies = roster.map((node) => originId(node, this.#enlisted.get(node)?.db ?? ""));
    return (this.#lists = { roster, voters, copies });
  }

  /** Returns the nodes on the roster, whether they are running or not. */
  roster(): readonly NodeId[] {
    return this.#currentLists.roster;
  }

  /** Returns the origin (node and database id) of each replica on the roster. */
  copies(): readonly OriginId[] {
    return this.#currentLists.copies;
  }

  /** Whether the others evicted this database. */
  get isSelfEvicted(): boolean {
    const { node, db } = this.#self;
    const entry = this.#rowsByKey.get(node);
    return entry?.isEvicted === true && entry.db === db;
  }

  /** The enlisted nodes without a recorded departure. Majorities are counted among these. */
  voters(): readonly NodeId[] {
    return this.#currentLists.voters;
  }

  /**
   * Returns the evicted nodes. Other kinds of rows carry the same flag, and are told apart by the form of their keys.
   */
  evicted(): NodeId[] {
    return [...this.#rowsByKey.keys()]
      .filter((node) => !this.#enlisted.has(node) && MEMBER.key.partsIn(node) !== undefined)
      .sort();
  }

  /** How and when the node went away; undefined if it has returned since, or never went. */
  departure(node: NodeId): { readonly how: "left" | "dead"; readonly hlc: Hlc } | undefined {
    const row = this.#rowsByKey.get(DEPARTURE.key.of(node));
    const how = row && DEPARTURE.details.decode(row.db);
    return row && how && { how, hlc: row.hlc };
  }

  /**
   * Whether the last restore removed the node from the roster because it was not running. It may have rejoined since.
   */
  wasAbsentAtRestore(node: NodeId): boolean {
    return this.#rowsByKey.has(ABSENT_AT_RESTORE.key.of(node));
  }

  /** Returns the timestamp of the oldest entry on the roster, or undefined if the roster is empty. */
  firstEnlistment(): Hlc | undefined {
    let first: Hlc | undefined;
    for (const { hlc } of this.#enlisted.values()) if (hlc < (first ?? Infinity)) first = hlc;
    return first;
  }

  /** Whether the node is evicted and has not enlisted again. */
  isNodeEvicted(node: NodeId): boolean {
    return this.#rowsByKey.get(node)?.isEvicted === true;
  }

  /** Undefined unless the node is evicted. */
  evictedAtMs(node: NodeId): number | undefined {
    const entry = this.#rowsByKey.get(node);
    return entry?.isEvicted === true ? hlcToMs(entry.hlc) : undefined;
  }

  /** Returns how long the node had been dead when it was evicted, or undefined unless it is both dead and evicted. */
  deadBeforeEvictionMs(node: NodeId): number | undefined {
    const entry = this.#rowsByKey.get(node);
    const departure = this.departure(node);
    if (entry?.isEvicted !== true || departure?.how !== "dead") return undefined;
    return hlcToMs(entry.hlc) - hlcToMs(departure.hlc);
  }

  /**
   * The write that enlists this node; undefined if it already has a row for its current database, even an evicted one.
   */
  enlistment(): RowWrite | undefined {
    const { node, db } = this.#self;
    if (this.#rowsByKey.get(node)?.db === db) return undefined;
    return { table: MEMBERS_TABLE.name, values: { node, db, evicted: 0n } };
  }

  /** The write that evicts a node; undefined if the node is unknown or evicted already. */
  eviction(node: NodeId): RowWrite | undefined {
    const entry = this.#rowsByKey.get(node);
    if (entry === undefined || entry.isEvicted) return undefined;
    return { table: MEMBERS_TABLE.name, values: { node, db: entry.db, evicted: 1n } };
  }

  buildAbsentAtRestoreWrite(node: NodeId): RowWrite {
    return { table: MEMBERS_TABLE.name, values: { node: ABSENT_AT_RESTORE.key.of(node), db: "", evicted: 1n } };
  }

  /** The write that records a node's departure, or its return if `how` is undefined. */
  departing(node: NodeId, how: "left" | "dead" | undefined): RowWrite {
    return {
      table: MEMBERS_TABLE.name,
      values: { node: DEPARTURE.key.of(node), db: DEPARTURE.details.encode(how), evicted: 1n },
    };
  }
}
