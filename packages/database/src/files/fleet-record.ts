/**
 * Records in a database which fleet it belongs to. A fleet is identified by the CAs that the database's agent last
 * trusted. A starting agent compares them with its own CAs, so that it does not use a data directory that is left over
 * from another fleet with the same cluster name.
 */
import { Database } from "@patina/sqlite";
import { readMeta, writeMeta } from "../tables/layout.ts";
import { generationIn } from "./identity.ts";

export interface FleetRecord {
  readonly node: string;
  readonly authorities: readonly string[];
}

const KEY = "fleet";
/** How long to wait for the write lock, which a user's transaction may be holding while the agent runs. */
const LOCKED_MS_MAX = 250;

/**
 * Returns undefined if there is no database or no record. A record that came with a restored checkpoint is ignored,
 * because it names the node that took the checkpoint, and a restored database has no node id yet.
 */
export function readFleetRecord(path: string): FleetRecord | undefined {
  const hasDatabase = generationIn(path) !== undefined;
  if (!hasDatabase) return undefined;
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    const [node, ...authorities] = readMeta(db, KEY)?.split(" ") ?? [];
    return node !== undefined && node === readMeta(db, "node") ? { node, authorities } : undefined;
  } finally {
    db.close();
  }
}

export function writeFleetRecord(path: string, { node, authorities }: FleetRecord): void {
  const db = new Database(path, { fileMustExist: true, timeout: LOCKED_MS_MAX });
  try {
    const text = [node, ...authorities].join(" ");
    if (readMeta(db, KEY) !== text) writeMeta(db, KEY, text);
  } finally {
    db.close();
  }
}
