/**
 * Helpers for inspecting and trimming a "part", which is one app's state as it is sent to a subscriber. A part has one
 * of two shapes, which `"regions" in part` tells apart:
 *
 *   from a region   { machines: [row, …], age_ms, left_out }
 *   from a router   { regions: [{ instances: [row, …], ageMs, leftOut }, …] }
 */
import {
  ENDPOINT_COLUMNS,
  type EndpointRules,
  type MachineRow,
  type Moves,
  type RegionMachines,
} from "@patina/endpoints";
import type { AnyPart } from "./messages.js";

/** Column names in lower case. */
export type Columns = ReadonlySet<string>;

/** Every column that is needed to build an endpoint list with these rules. */
export function columnsOf({ addressColumn, only }: EndpointRules): Columns {
  return new Set([...ENDPOINT_COLUMNS, addressColumn, ...Object.keys(only)].map((name) => name.toLowerCase()).sort());
}

export function hasColumns(columns: Columns, wanted: Columns): boolean {
  return [...wanted].every((name) => columns.has(name));
}

export function machineCount(part: AnyPart): number {
  return "regions" in part ? part.regions.reduce((sum, it) => sum + it.instances.length, 0) : part.machines.length;
}

/** Whether the part states an age, and so is only right at the moment at which it was read. */
export function hasAge(part: AnyPart): boolean {
  return "regions" in part ? part.regions.some(({ ageMs }) => ageMs > 0) : part.age_ms !== undefined;
}

/** Reduces a row to `columns`, so that a change to any other column costs the subscriber nothing. */
export function shortRecord(row: MachineRow, columns: Columns, hosts: RegionMachines["hosts"] = {}): MachineRow {
  const record: Record<string, unknown> = {};
  // `hosts` says which hosts are down: `{ worker: { "iad-2": "dead" } }` affects the rows whose column `worker` is
  // "iad-2". The subscriber needs that column to find those rows, so it is kept too.
  for (const name in row) if (columns.has(name.toLowerCase()) || Object.hasOwn(hosts, name)) record[name] = row[name];
  return record;
}

/**
 * For each machine that is moving between regions, `moves` has a note with the other region, the move's progress, and
 * sometimes a copy of the machine's row. This reduces those copies to `columns`.
 */
export function withShortNotes<T extends Pick<RegionMachines, "hosts" | "moves">>(region: T, columns: Columns): T {
  if (region.moves === undefined) return region;
  const notes = Object.entries(region.moves).map(([id, note]): [string, Moves[string]] => [
    id,
    note.row === undefined ? note : { ...note, row: shortRecord(note.row, columns, region.hosts) },
  ]);
  return { ...region, moves: Object.fromEntries(notes) };
}

/** Reduces all of a part's rows to `columns`. */
export function shortPart(part: AnyPart, columns: Columns): AnyPart {
  const reduce = (rows: readonly MachineRow[], { hosts }: Pick<RegionMachines, "hosts">): MachineRow[] =>
    rows.map((row) => shortRecord(row, columns, hosts));
  if (!("regions" in part)) {
    // `nodes`, the addresses of the workers' agents, is sent only with whole rows.
    const { nodes: _nodes, ...rest } = withShortNotes(part, columns);
    return { ...rest, machines: reduce(part.machines, part), short: true };
  }
  const regions = part.regions.map((it) => ({ ...withShortNotes(it, columns), instances: reduce(it.instances, it) }));
  return { ...part, regions, short: true };
}

/**
 * An app that is too large to send loses its long values, and is flagged as `shortened`. Subscribers of 0.2.0 do not
 * know that flag. Claiming that one machine was left out is the only way to tell them that the app is incomplete.
 */
export function legacyPart(part: AnyPart): AnyPart {
  if (!("regions" in part)) return part.shortened === true ? { left_out: 1, ...part } : part;
  return { ...part, regions: part.regions.map((it) => (it.shortened === true ? { leftOut: 1, ...it } : it)) };
}
