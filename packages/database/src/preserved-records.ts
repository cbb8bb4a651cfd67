/**
 * Reads the records that a restore must not revert (orders, the token table and the event log) for an agent that
 * replaces its database, and writes what that agent carries over into the new one. None of these tables grows with the
 * users' data.
 */
import type { Hlc, RowWrite, SqlValue } from "@patina/base";
import { removedNodes } from "@patina/endpoints";
import type { Select } from "./copy-source.ts";
import { commitRows, type Editor, withConnection, withDatabase } from "./image-access.ts";
import type { SalvagedRow } from "./files/salvaged-row.ts";
import { type LeaseComparison, writeLeases } from "./leased-rows.ts";
import { deletionsForRemovedWorker } from "./next-generation.ts";
import { MEMBER_RECORDS, ORDER_RECORDS } from "./records/cluster-records.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { decodeKey } from "./rows/row-codec.ts";
import { defaultDatabaseLimits } from "./sqlite/limits.ts";
import { rowsTable } from "./tables/layout.ts";
import { MEMBERS_TABLE_NAME } from "./tables/members.ts";
import { ORDERS } from "./tables/orders.ts";
import { TOKENS } from "./tables/tokens.ts";

/** A record's last write. The `values` of a deleted record are only its key. */
export interface PreservedRecord {
  readonly table: string;
  /** Identifies the record among those of all three tables. */
  readonly id: string;
  readonly values: RowWrite["values"];
  readonly deleted: boolean;
  readonly origin: string;
  readonly version: number;
  readonly hlc: Hlc;
}

interface Source {
  readonly table: string;
  readonly key: readonly string[];
  readonly columns: readonly string[];
  readonly where: string;
}

const { event, eventEnd, outage } = MEMBER_RECORDS;
const SOURCES: readonly Source[] = [
  { table: TOKENS.table, key: ["id"], columns: ["name", "scope", "hash", "expires"], where: "1" },
  {
    table: ORDERS.table,
    key: ["worker", "kind"],
    columns: ["active", "detail", "at"],
    where: `NOT (${ORDER_RECORDS.drop.key.sql} OR ${ORDER_RECORDS.lateDeletion.key.sql})`,
  },
  {
    table: MEMBERS_TABLE_NAME,
    key: ["node"],
    columns: ["db", "evicted"],
    where: [event, eventEnd, outage].map(({ key }) => key.sql).join(" OR "),
  },
];

/**
 * Of the deleted records, only those of the token table are read. Orders are never deleted, and the event log drops its
 * surplus by itself. `onUnreadable` is called for each table that cannot be read, and may throw.
 */
export async function readPreservedRecords(
  select: Select,
  onUnreadable: (error: unknown) => void,
): Promise<PreservedRecord[]> {
  const readers = [
    ...SOURCES.map((source) => async () => readRows(select, source)),
    async () => readDeletedTokens(select),
  ];
  const records: PreservedRecord[][] = [];
  for (const read of readers) await read().then((found) => records.push(found), onUnreadable);
  return records.flat();
}

async function readRows(select: Select, { table, key, columns, where }: Source): Promise<PreservedRecord[]> {
  if (!(await hasTable(select, table))) return [];
  const names = [...key, ...columns];
  const from = `${rowsTable(table)} JOIN _patina_origins ON idx = _patina_origin WHERE ${where}`;
  const rows = await select(["origin", "_patina_version", "_patina_hlc", ...names], from, []);
  return rows.map(([origin, version, hlc, ...cells]) => ({
    table,
    id: idOf(table, cells.slice(0, key.length)),
    values: Object.fromEntries(names.map((name, at) => [name, cells[at] ?? null])),
    deleted: false,
    origin: String(origin),
    version: Number(version),
    hlc: hlc as Hlc,
  }));
}

async function readDeletedTokens(select: Select): Promise<PreservedRecord[]> {
  const { table } = TOKENS;
  const from = "_patina_tombstones AS gone JOIN _patina_origins AS known ON idx = gone.origin WHERE tbl = ?";
  const rows = await select(["known.origin", "version", "gone.hlc", "key"], from, [table]);
  return rows.map(([origin, version, hlc, key]) => {
    const [id = null] = decodeKey(key as Uint8Array, defaultDatabaseLimits.rowBytesMax);
    const write = { origin: String(origin), version: Number(version), hlc: hlc as Hlc };
    return { table, id: idOf(table, [id]), values: { id }, deleted: true, ...write };
  });
}

function idOf(table: string, key: readonly SqlValue[]): string {
  return JSON.stringify([table, ...key.map(String)]);
}

/** Stored by 0.1.0: a database without the tables of tokens and orders. */
async function hasTable(select: Select, table: string): Promise<boolean> {
  return (await select(["1"], "sqlite_schema WHERE name = ?", [rowsTable(table)])).length > 0;
}

/** What a restored database says about the restore that it stems from. */
export interface RestoredFacts {
  /** The latest timestamp of a purged tombstone. */
  readonly horizon: Hlc;
  /** The latest timestamp in the generation's initial database, which is that of the restore command's own writes. */
  readonly builtAt: Hlc;
  /** Whether the rows of any host were dropped by its automatic removal. */
  readonly hasDrops: boolean;
}

export async function readRestoredFacts(select: Select): Promise<RestoredFacts> {
  const timestamp = async (column: string, from: string): Promise<Hlc> =>
    BigInt(String((await select([column], from, []))[0]?.[0] ?? 0));
  const drops = `${ORDERS.rows} WHERE ${ORDER_RECORDS.drop.key.sql} LIMIT 1`;
  return {
    horizon: await timestamp("value", "_patina_meta WHERE key = 'horizon'"),
    builtAt: await timestamp("max(hlc)", "_patina_origins WHERE idx IN (SELECT origin FROM _patina_closed)"),
    hasDrops: (await hasTable(select, ORDERS.table)) && (await select(["1"], drops, [])).length > 0,
  };
}

export interface CarriedState {
  readonly records: readonly RowWrite[];
  readonly leases: LeaseComparison | undefined;
  /**
   * A region can automatically remove an unreachable host, and drop its rows, although the host is still running. Copies
   * of such rows are saved from this database, the host's previous one, so that its agent can write them again.
   */
  readonly droppedRowsFrom: string | undefined;
  readonly onUnreadable: (error: unknown) => void;
}

/**
 * Opens the image once, and only if there is something to write. All writes replicate like an agent's. Returns the leased
 * rows that the image could not take in full.
 */
export function writeCarriedState(path: string, state: CarriedState, { node, wallMs }: Editor): SalvagedRow[] {
  const { records, leases, droppedRowsFrom, onUnreadable } = state;
  if (records.length === 0 && leases === undefined && droppedRowsFrom === undefined) return [];
  const removed = records.flatMap(({ table, values: { kind, worker } }) =>
    table === ORDERS.table && kind === "removal" ? String(worker) : [],
  );
  const write = (database: ReplicatedDatabase): SalvagedRow[] => {
    commitRows(database, wallMs, records);
    // The restore has brought back the rows that the removal deleted, and the members that it evicted.
    for (const worker of removed) {
      const evictions = removedNodes(database.orders.of(worker)).flatMap((it) => database.members.eviction(it) ?? []);
      commitRows(database, wallMs, [...deletionsForRemovedWorker(database, worker), ...evictions]);
    }
    try {
      if (droppedRowsFrom !== undefined)
        withConnection(droppedRowsFrom, (former) => database.droppedRows.saveCopiesFrom(former));
    } catch (thrown) {
      onUnreadable(thrown);
    }
    return leases === undefined ? [] : writeLeases(database, leases, wallMs);
  };
  return withDatabase(path, write, node, leases?.worker);
}
