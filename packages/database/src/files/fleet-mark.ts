/** The fleet that a database belongs to: the certificate authorities that its agent has last trusted. */
import { Database } from "@patina/sqlite";
import { readMeta, writeMeta } from "../tables/layout.js";
import { generationIn } from "./identity.js";

export interface FleetMark {
  readonly node: string;
  readonly authorities: readonly string[];
}

const KEY = "fleet";
/** A running agent does not wait longer for a user's transaction. */
const LOCKED_MS_MAX = 250;

/** Undefined without a database or a mark. A restored database has no node, so the mark of the checkpoint's taker does not count. */
export function fleetMarkIn(path: string): FleetMark | undefined {
  if (generationIn(path) === undefined) return undefined;
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    const [node, ...authorities] = readMeta(db, KEY)?.split(" ") ?? [];
    return node !== undefined && node === readMeta(db, "node") ? { node, authorities } : undefined;
  } finally {
    db.close();
  }
}

export function markFleet(path: string, { node, authorities }: FleetMark): void {
  const db = new Database(path, { fileMustExist: true, timeout: LOCKED_MS_MAX });
  try {
    const text = [node, ...authorities].join(" ");
    if (readMeta(db, KEY) !== text) writeMeta(db, KEY, text);
  } finally {
    db.close();
  }
}
