/**
 * Helper functions for a "part", which is one app's state as it is sent over a link, either by a region or by a router.
 * They measure a part, and reduce its rows to "short records" with only the columns that endpoint lists need. A change
 * to any other column then costs the subscriber nothing.
 */
import {
  ENDPOINT_COLUMNS,
  type EndpointRules,
  type MachineRow,
  type Moves,
  type RegionMachines,
} from "@patina/endpoints";
import type { AnyPart } from "./messages.js";

/** The columns of short records, in lower case. */
export type Columns = ReadonlySet<string>;

/** Every column that is needed to build an endpoint list with these rules. */
export function columnsOf({ addressColumn, only }: EndpointRules): Columns {
  return new Set([...ENDPOINT_COLUMNS, addressColumn, ...Object.keys(only)].map((name) => name.toLowerCase()).sort());
}

export function hasColumns(columns: Columns, wanted: Columns): boolean {
  return [...wanted].every((name) => columns.has(name));
}

export function machineCount(part: AnyPart): number {
  // A router's part has `regions`, whereas a region's part has its `machines` directly.
  return "regions" in part ? part.regions.reduce((sum, it) => sum + it.instances.length, 0) : part.machines.length;
}

/** Whether the part states an age, and so is only right at the moment at which it was read. */
export function hasAge(part: AnyPart): boolean {
  return "regions" in part ? part.regions.some(({ ageMs }) => ageMs > 0) : part.age_ms !== undefined;
}

/**
 * Reduces a row to `columns`. `hosts` lists the workers that are down under the column that names them, as in
 * `{ worker: { "iad-2": "dead" } }`. Those columns are kept too, so that a subscriber can match rows to that list.
 */
export function shortRecord(row: MachineRow, columns: Columns, hosts: RegionMachines["hosts"] = {}): MachineRow {
  const record: Record<string, unknown> = {};
  for (const name in row) if (columns.has(name.toLowerCase()) || Object.hasOwn(hosts, name)) record[name] = row[name];
  return record;
}

/**
 * For each machine that is moving between regions, `moves` has a note with the other region, the move's progress, and
 * sometimes a copy of the machine's row. This reduces those copies to short records.
 */
export function withShortNotes<T extends Pick<RegionMachines, "hosts" | "moves">>(region: T, columns: Columns): T {
  if (region.moves === undefined) return region;
  const notes = Object.entries(region.moves).map(([id, note]): [string, Moves[string]] => [
    id,
    note.row === undefined ? note : { ...note, row: shortRecord(note.row, columns, region.hosts) },
  ]);
  return { ...region, moves: Object.fromEntries(notes) };
}

export function shortPart(part: AnyPart, columns: Columns): AnyPart {
  const records = (rows: readonly MachineRow[], { hosts }: Pick<RegionMachines, "hosts">): MachineRow[] =>
    rows.map((row) => shortRecord(row, columns, hosts));
  if (!("regions" in part)) {
    // `nodes`, the addresses of the workers' agents, is sent only with whole rows.
    const { nodes: _nodes, ...rest } = withShortNotes(part, columns);
    return { ...rest, machines: records(part.machines, part), short: true };
  }
  const regions = part.regions.map((it) => ({ ...withShortNotes(it, columns), instances: records(it.instances, it) }));
  return { ...part, regions, short: true };
}

/**
 * Adapts a part for subscribers of 0.2.0, which do not know `shortened`. That flag is unrelated to short records: it
 * says that an oversized app's rows lack their long values. Claiming that a machine was left out is the only way to
 * tell these subscribers that the app is incomplete.
 */
export function legacyPart(part: AnyPart): AnyPart {
  if (!("regions" in part)) return part.shortened === true ? { left_out: 1, ...part } : part;
  return { ...part, regions: part.regions.map((it) => (it.shortened === true ? { leftOut: 1, ...it } : it)) };
}
