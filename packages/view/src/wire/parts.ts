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
  withoutOutputs,
} from "@patina/endpoints";
import type { AnyPart, FleetPart, RegionPart } from "./messages.ts";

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

/** Whether the part states an age. Ages grow, so such a part is accurate only at the moment when it was read. */
export function hasAge(part: AnyPart): boolean {
  return "regions" in part ? part.regions.some(({ ageMs }) => ageMs > 0) : part.age_ms !== undefined;
}

/** Removes the outputs of health checks from a part or a placement. Returns the same object if it has none. */
export function withoutCheckOutputs<T extends RegionPart | Pick<FleetPart, "regions">>(part: T): T {
  if (!("regions" in part)) return withoutOutputs(part as T & RegionPart);
  const regions = part.regions.map(withoutOutputs);
  return regions.every((it, at) => it === part.regions[at]) ? part : { ...part, regions };
}

/** Reduces a row to `columns`, which makes it "short". Changes to the other columns then need not be sent. */
export function shortRecord(row: MachineRow, columns: Columns, hosts: RegionMachines["hosts"] = {}): MachineRow {
  const record: Record<string, unknown> = {};
  // `hosts` lists the workers that are down, under the column that names them: `{ worker: { "iad-2": "dead" } }`. The
  // subscriber needs the column `worker` to find iad-2's machines, so that column is kept too.
  for (const name in row) if (columns.has(name.toLowerCase()) || Object.hasOwn(hosts, name)) record[name] = row[name];
  return record;
}

/**
 * Reduces the rows inside `moves` to `columns`. `moves` has a note for each machine that is moving between regions, and
 * a note may contain a copy of the machine's row.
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
 * Adapts a part for readers that never see the flag `shortened`, such as the clients of `/v1/catalog`. Unlike `short`,
 * which means fewer columns, that flag says that the app was too large to send, and has lost its long values. The only
 * way to tell these readers that the app is incomplete is to claim that one machine was left out.
 */
export function withShortenedAsLeftOut(part: AnyPart): AnyPart {
  if (!("regions" in part)) return part.shortened === true ? { left_out: 1, ...part } : part;
  return { ...part, regions: part.regions.map((it) => (it.shortened === true ? { leftOut: 1, ...it } : it)) };
}
