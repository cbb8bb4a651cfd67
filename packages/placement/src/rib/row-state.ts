/** The entries of the journal: one state of one row of the global tier, as the quarantine names it too, or a batch of apps. */
import type { SqlValue } from "@patina/base";
import type { RowName } from "./quarantine.js";

export interface RowClock {
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
}

const BATCH = "apps";

/** A changed row gets another name. */
export function stateOf({ table, app, region, epoch, hlc }: RowName & RowClock): string {
  return JSON.stringify([table, app ?? null, region, String(epoch), String(hlc)]);
}

export function batchOf(apps: readonly string[]): string {
  return JSON.stringify([BATCH, ...apps]);
}

/** None for a region's row, and for an invalid entry. */
export function appsOfEntry(entry: string): string[] {
  const [kind, ...rest] = fieldsOf(entry);
  const apps = kind === BATCH ? rest : kind === "placements" ? rest.slice(0, 1) : [];
  return apps.filter((app) => typeof app === "string");
}

/** The rows to blame for the end of a process: those of the journal, if they belong to one app or are one region's own. */
export function suspectsIn(entries: readonly string[]): readonly string[] {
  const fields = entries.map(fieldsOf);
  const owners = new Set(fields.map(([table, app]) => JSON.stringify([table, app])));
  return owners.size === 1 && fields[0]?.[0] !== BATCH ? entries : [];
}

function fieldsOf(entry: string): readonly unknown[] {
  try {
    return [JSON.parse(entry) as unknown].flat();
  } catch {
    return []; // The journal's line was cut off.
  }
}
