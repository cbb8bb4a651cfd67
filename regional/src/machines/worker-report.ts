/**
 * Reports which of an app's workers should not get traffic, in the format that is sent along with the app's rows. If
 * the column `worker` names `iad-1`, which is healthy, and `iad-2`, which is dead, `hosts` is
 * `{ worker: { "iad-2": "dead" } }`. Further `reasons`, such as a drain, are present only if they apply.
 */
import type {
  DownWorkers,
  Exclusion,
  MachineRow,
  OutOfService as Reasons,
  Unconfirmed,
  WorkersDown,
} from "@patina/endpoints";

interface RegionStatus {
  readonly isRegionDrained: boolean;
  /** The running workers whose latest writes this agent may lack. */
  readonly unconfirmed: ReadonlyMap<string, Unconfirmed>;
  /** Why the worker's machines must not be listed even as a last resort, such as a drain or a removal. */
  exclusionOf(worker: string): Exclusion | undefined;
}

/** `columns` are the columns that hold a machine's worker name. The returned `workers` are all the names in them. */
export function reportOnWorkers(
  machines: readonly MachineRow[],
  columns: readonly string[],
  down: WorkersDown,
  region: RegionStatus,
): { workers: string[]; hosts: DownWorkers; reasons: Reasons } {
  const { isRegionDrained } = region;
  const workersByColumn = new Map(columns.map((column) => [column, workerNamesIn(machines, column)]));
  const workers = [...new Set([...workersByColumn.values()].flat())];
  const exclusions = new Map(definedEntries(workers, (worker) => region.exclusionOf(worker)));

  // Subscribers of earlier releases understand only `hosts`, so a drained worker is also reported there, as `left`.
  const stateOf = (worker: string): "dead" | "left" | undefined => {
    const absence = down.get(worker);
    if (absence !== undefined) return absence.state;
    return isRegionDrained || exclusions.has(worker) ? "left" : undefined;
  };
  const hosts = Object.fromEntries(
    [...workersByColumn].map(([column, names]) => [column, Object.fromEntries(definedEntries(names, stateOf))]),
  );

  const reasons: { -readonly [Reason in keyof Reasons]: Reasons[Reason] } = {};
  if (isRegionDrained) reasons.drained = true;
  if (exclusions.size > 0) reasons.workers = Object.fromEntries(exclusions);
  // Workers that have been unreachable for so long that their machines no longer count towards the region's capacity.
  const departed = workers.filter((worker) => down.get(worker)?.isLongGone === true && !exclusions.has(worker));
  if (departed.length > 0) reasons.departed = departed;
  const unconfirmed = region.unconfirmed.size === 0 ? [] : definedEntries(workers, (it) => region.unconfirmed.get(it));
  if (unconfirmed.length > 0) reasons.unconfirmed = Object.fromEntries(unconfirmed);
  return { workers, hosts, reasons };
}

function workerNamesIn(machines: readonly MachineRow[], column: string): string[] {
  const names = new Set<string>();
  for (const row of machines) {
    const name = row[column];
    if (typeof name === "string" && name !== "") names.add(name);
  }
  return [...names];
}

/** Pairs each key with its value, and omits the keys that have none. */
function definedEntries<T>(keys: readonly string[], valueOf: (key: string) => T | undefined): (readonly [string, T])[] {
  return keys.flatMap((key) => {
    const value = valueOf(key);
    return value === undefined ? [] : [[key, value] as const];
  });
}
