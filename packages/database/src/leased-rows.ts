/**
 * Compares the leases that one agent holds, and the machines that they cover, with a restored image. It can also carry
 * the differences over into the image, so that running machines stay listed and dead machines do not return.
 */
import { type Hlc, hlcToMs, type RowWrite, type SqlValue, valueToJson } from "@patina/base";
import { holderAt, hostsOf, NO_WORKER, removedNodes, rowPrefix, WORKER_COLUMN } from "@patina/endpoints";
import { readPages, schemaAt, type Select, selectIn } from "./copy-source.ts";
import type { SalvagedRow } from "./files/salvaged-row.ts";
import { commitRows, type Editor, ROWS_AT_ONCE, withDatabase } from "./image-access.ts";
import { ORDER_RECORDS } from "./records/cluster-records.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { encodeKey, rowId } from "./rows/row-codec.ts";
import { quoteName } from "./sql/tokens.ts";
import { isSameValue } from "./tables/affinity.ts";
import { HLC_COLUMN, rowsTable } from "./tables/layout.ts";
import { REGISTRARS_TABLE } from "./tables/registrars.ts";
import { machineTablesOf } from "./tables/schema-plan.ts";
import { parseSchema } from "./tables/schema.ts";
import type { TableSchema } from "./tables/table-schema.ts";
import { WORKERS_TABLE_NAME } from "./tables/workers.ts";

type Values = RowWrite["values"];

/** A machine that differs. `present` is the agent's row, and `restored` is the image's. Either may be missing. */
interface RowDifference {
  readonly table: string;
  readonly key: Values;
  readonly present: Values | undefined;
  readonly restored: Values | undefined;
  /** `present` without the columns that the image lacks. */
  readonly fitted: Values | undefined;
  /** Whether one of those columns has a value other than its default. */
  readonly losesValues: boolean;
}

interface LeaseDifference {
  /** `NO_WORKER` for a Kubernetes lease. */
  readonly worker: string;
  readonly source: string;
  /** The lease's name for people, such as `iad-1/docker`. */
  readonly name: string;
  /** The write that updates the lease's own record in the image, if the record differs. */
  readonly write: RowWrite | undefined;
  readonly rows: readonly RowDifference[];
}

export interface LeaseComparison {
  /** The agent that was compared, and its worker. */
  readonly node: string;
  readonly worker: string;
  readonly leases: readonly LeaseDifference[];
  /** The image's changes after this timestamp were made since the restore, and are never overwritten. */
  readonly floor: Hlc | undefined;
}

interface StoredLease {
  readonly values: { worker: string; source: string; lapsed: bigint; boot: string; report: string };
  readonly hlc: Hlc;
}

/** One side of the comparison. */
interface Side {
  readonly select: Select;
  readonly tables: readonly TableSchema[];
}

/** Returns the leases that differ between an agent's database, which `agent` reads, and an image or its path. */
export async function compareLeases(
  agent: Select,
  restoredImage: Select | string,
  floor?: Hlc,
): Promise<LeaseComparison> {
  const ownName = `${rowsTable(WORKERS_TABLE_NAME)} WHERE node = (SELECT value FROM _patina_meta WHERE key = 'node')`;
  const [identity] = await agent(["node", "worker"], ownName, []);
  const [node = "", worker = ""] = identity?.map(String) ?? [];
  // An agent cannot grant a lease before it has recorded its name.
  if (identity === undefined) return { node, worker, leases: [], floor };
  const image = typeof restoredImage === "string" ? selectIn(restoredImage) : restoredImage;
  const [presentLeases, restoredLeases] = [await readLeases(agent, worker), await readLeases(image, worker)];
  const leases: LeaseDifference[] = [];
  let sides: [Side, Side] | undefined;
  // A lease that only the image has was released after the checkpoint.
  for (const [prefix, { values }] of new Map([...restoredLeases, ...presentLeases])) {
    const [present, restored] = [presentLeases.get(prefix), restoredLeases.get(prefix)];
    if (holderOf(values) !== worker || isSuperseded(present, restored, floor)) continue;
    sides ??= [await sideOf(agent), await sideOf(image)];
    const rows = await differingRows(...sides, values.worker, prefix);
    const key = { worker: values.worker, source: values.source };
    const write = isSame(present?.values, restored?.values)
      ? undefined
      : { table: REGISTRARS_TABLE.name, values: present?.values ?? key, deleted: present === undefined };
    if (write !== undefined || rows.length > 0) leases.push({ ...key, name: prefix.slice(0, -1), write, rows });
  }
  return { node, worker, leases, floor };
}

/** Reads a worker's leases and all Kubernetes leases, by the prefix of their rows. */
async function readLeases(select: Select, ofWorker: string): Promise<Map<string, StoredLease>> {
  const columns = ["worker", "source", "lapsed", "boot", "report", HLC_COLUMN];
  const from = `${rowsTable(REGISTRARS_TABLE.name)} WHERE worker IN (?, ?)`;
  const rows = (await select(columns, from, [ofWorker, NO_WORKER])) as [string, string, bigint, string, string, Hlc][];
  return new Map(
    rows.map(([worker, source, lapsed, boot, report, hlc]) => [
      rowPrefix(worker, source),
      { values: { worker, source, lapsed, boot, report }, hlc },
    ]),
  );
}

/** The worker whose agent receives the renewals. A Kubernetes lease names that worker in `boot`. */
function holderOf({ worker, boot }: StoredLease["values"]): string {
  return worker === NO_WORKER ? boot : worker;
}

/** Whether the image knows better, because the lease has changed since the restore, or has moved to another agent. */
function isSuperseded(present: StoredLease | undefined, restored: StoredLease | undefined, floor?: Hlc): boolean {
  if (restored === undefined) return false;
  if (floor !== undefined && restored.hlc > floor) return true;
  return present !== undefined && holderOf(restored.values) !== holderOf(present.values) && restored.hlc > present.hlc;
}

/** Finds the tables whose rows a lease can cover. */
async function sideOf(select: Select): Promise<Side> {
  const schema = parseSchema(await schemaAt(select));
  const names = machineTablesOf(schema);
  const tables = schema.tables.filter(
    (table) => names.includes(table.name) && ["id", workerColumnOf(table)].every((it) => columnsOf(table).includes(it)),
  );
  return { select, tables };
}

const workerColumnOf = (table: TableSchema): string => table.ownerColumn ?? WORKER_COLUMN;
const columnsOf = (table: TableSchema): string[] => table.columns.flatMap((it) => (it.isGenerated ? [] : it.name));
const pick = (row: Values, names: readonly string[]): Values =>
  Object.fromEntries(Object.entries(row).filter(([name]) => names.includes(name)));

async function differingRows(agent: Side, image: Side, worker: string, prefix: string): Promise<RowDifference[]> {
  const differences: RowDifference[] = [];
  for (const table of agent.tables) {
    const target = image.tables.find(({ name, key }) => name === table.name && key.join() === table.key.join());
    const presentRows = await readRows(agent.select, table, prefix);
    const restoredRows =
      target === undefined ? new Map<string, Values>() : await readRows(image.select, target, prefix);
    const columns = columnsOf(target ?? table);
    const lostColumns = table.columns.filter(({ name, isGenerated }) => !isGenerated && !columns.includes(name));
    const isCovered = (row?: Values): boolean => row !== undefined && (row[workerColumnOf(table)] ?? "") === worker;
    for (const [id, row] of new Map([...restoredRows, ...presentRows])) {
      const [present, restored] = [presentRows.get(id), restoredRows.get(id)];
      // A machine that has left the lease for another worker counts too, because its old address is dead.
      if (!isCovered(present) && !isCovered(restored)) continue;
      const fitted = present && pick(present, columns);
      const losesValues =
        present !== undefined && lostColumns.some((it) => !isSameValue(present[it.name] ?? null, it.defaultValue));
      if (!losesValues && isSame(fitted, restored)) continue;
      const key = Object.fromEntries(table.key.map((name) => [name, row[name] ?? null]));
      differences.push({ table: table.name, key, present, restored, fitted, losesValues });
    }
  }
  return differences;
}

/** Reads the rows whose ids begin with `prefix`, by their encoded keys. */
async function readRows(select: Select, table: TableSchema, prefix: string): Promise<Map<string, Values>> {
  const names = columnsOf(table);
  // "0" is the character after "/", with which every prefix ends.
  const inRange: Select = async (columns, from, params) =>
    select(columns, from, [prefix, `${prefix.slice(0, -1)}0`, ...params]);
  const pages = readPages(inRange, {
    from: quoteName(table.name),
    key: table.key,
    columns: names.map(quoteName),
    where: "id >= ? AND id < ?",
  });
  const rows = new Map<string, Values>();
  for await (const page of pages) {
    for (const cells of page) {
      const key: SqlValue[] = cells.splice(0, table.key.length);
      rows.set(rowId(table.name, encodeKey(key)), Object.fromEntries(names.map((it, at) => [it, cells[at] ?? null])));
    }
  }
  return rows;
}

/** Compares only the columns that `wanted` has. */
function isSame(wanted: Values | undefined, stored: Values | undefined): boolean {
  if (wanted === undefined || stored === undefined) return wanted === stored;
  return Object.entries(wanted).every(([name, value]) => isSameValue(value, stored[name] ?? null));
}

/**
 * Writes the differences into the image at `path`, and returns the rows that the image could not take in full. A row
 * with a column that the image lacks is written without that column. If the image rejects a row, the image's outdated
 * row is deleted.
 */
export function carryOverLeases(path: string, comparison: LeaseComparison, { node, wallMs }: Editor): SalvagedRow[] {
  if (comparison.leases.length === 0) return [];
  return withDatabase(path, (database) => writeLeases(database, comparison, wallMs), node, comparison.worker);
}

/** Like `carryOverLeases`, for an image that is open as the compared worker's replica. */
export function writeLeases(database: ReplicatedDatabase, comparison: LeaseComparison, wallMs: number): SalvagedRow[] {
  const { leases, floor } = comparison;
  const guard = floor === undefined ? {} : { unlessAfter: floor };
  const deletionOf = ({ table, key }: RowDifference): RowWrite => ({ table, values: key, deleted: true, ...guard });
  const writeOf = (row: RowDifference): RowWrite =>
    row.fitted === undefined
      ? deletionOf(row)
      : { table: row.table, values: { ...row.restored, ...row.fitted }, ...guard };
  if (!holdsName(database, comparison)) return [];
  const records = leases.flatMap(({ write }) => (write === undefined ? [] : { ...write, ...guard }));
  commitRows(database, wallMs, records);
  const rows = leases.flatMap((lease) => lease.rows);
  const rejected = commitAcceptable(database, wallMs, rows, writeOf);
  commitAcceptable(database, wallMs, rejected, deletionOf);
  // A replay skips rows that have newer writes, so the saved rows must not be older than the writes above.
  const at = new Date(hlcToMs(database.highWater())).toISOString();
  const origin = comparison.node.padEnd(database.origin.length, "0");
  return [...new Set([...rejected, ...rows.filter((it) => it.losesValues)])].map(({ table, key, present }) => {
    const values = Object.fromEntries(Object.entries(present ?? key).map(([name, it]) => [name, valueToJson(it)]));
    return { table, values, deleted: present === undefined, origin, version: 0, at };
  });
}

/** A host that was removed or replaced must not overwrite the rows of its former worker name. */
function holdsName(database: ReplicatedDatabase, { node, worker }: LeaseComparison): boolean {
  const orders = database.orders.of(worker);
  if (removedNodes(orders).includes(node)) return false;
  // The image has today's orders, but lacks the names of the hosts that joined after the checkpoint.
  const withTenure = Object.keys(orders).flatMap((kind) => ORDER_RECORDS.tenure.key.partsIn(kind) ?? []);
  const nodes = new Set([node, ...withTenure, ...database.workers.nodesNamed(worker)]);
  return holderAt(hostsOf(orders, [...nodes]), Infinity)?.nodes.includes(node) === true;
}

/** Commits a write for each row, and returns the rows whose writes were rejected. */
function commitAcceptable(
  database: ReplicatedDatabase,
  wallMs: number,
  rows: readonly RowDifference[],
  writeOf: (row: RowDifference) => RowWrite,
): RowDifference[] {
  const rejected: RowDifference[] = [];
  for (let at = 0; at < rows.length; at += ROWS_AT_ONCE) {
    const batch = rows.slice(at, at + ROWS_AT_ONCE);
    if (database.commit([{ kind: "rows", rows: batch.map(writeOf) }], wallMs)[0]?.ok === true) continue;
    const singly = batch.map((row) => ({ kind: "rows", rows: [writeOf(row)] }) as const);
    const outcomes = database.commit(singly, wallMs);
    rejected.push(...batch.filter((_, nth) => outcomes[nth]?.ok !== true));
  }
  return rejected;
}
