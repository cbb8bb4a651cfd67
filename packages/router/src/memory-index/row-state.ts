/**
 * Encodes and decodes the entries of a router's crash journal. A router notes each index row in the journal while it
 * applies the row, so that it can quarantine the row after a crash. An entry names either one version of one row, in
 * the form that the quarantine also uses, or a whole batch of apps. Each entry is a JSON array:
 *
 *   ["placements", "shop", "iad", "1", "42"]   a row: its table, app, region and timestamp (`epoch` and `hlc`)
 *   ["apps", "shop", "blog"]                   a batch
 *
 * A region's heartbeat row is in another table, and has null as its app.
 */
import type { SqlValue } from "@patina/base";
import type { RowName } from "./quarantine.ts";

export interface RowClock {
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
}

const BATCH = "apps";

/** Identifies one version of a row. The result changes whenever the row does. */
export function keyAndTimestampOf({ table, app, region, epoch, hlc }: RowName & RowClock): string {
  return JSON.stringify([table, app ?? null, region, String(epoch), String(hlc)]);
}

export function batchJournalEntryOf(apps: readonly string[]): string {
  return JSON.stringify([BATCH, ...apps]);
}

/** The apps that an entry names. A region's heartbeat row and an invalid entry name none. */
export function appsOfEntry(entry: string): string[] {
  const [kind, ...rest] = fieldsOf(entry);
  if (kind !== BATCH && kind !== "placements") return [];
  const apps = kind === BATCH ? rest : rest.slice(0, 1);
  return apps.filter((app) => typeof app === "string");
}

/**
 * Given the entries that were in progress at a crash, returns those to quarantine. If all are rows of the same app, or
 * all are heartbeat rows, it returns them all. Otherwise it returns none, because the faulty app is unknown. After a
 * crash in a batch, the next start applies the batch's apps one at a time, so that a second crash identifies the app.
 */
export function suspectsIn(entries: readonly string[]): readonly string[] {
  const fields = entries.map(fieldsOf);
  const tableAndAppPairs = new Set(fields.map(([table, app]) => JSON.stringify([table, app])));
  const [firstKind] = fields[0] ?? [];
  return tableAndAppPairs.size === 1 && firstKind !== BATCH ? entries : [];
}

function fieldsOf(entry: string): readonly unknown[] {
  try {
    return [JSON.parse(entry) as unknown].flat();
  } catch {
    return []; // The journal's line was cut off.
  }
}
