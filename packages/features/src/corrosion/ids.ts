/**
 * Converts Patina's ids for clients of Corrosion, Fly.io's replicated SQLite service. They expect each writer to have a
 * 128-bit UUID. Patina identifies a writer by its "origin", a node id plus a database id. That has 192 bits, so it is
 * hashed.
 */
import { createHash } from "node:crypto";

/**
 * Returns 32 hex digits that are the same on every agent. An origin must be hashed whole rather than cut down to its
 * node id, because a node with a new database numbers its versions from 1 again.
 */
export function shortId(name: string): string {
  return createHash("sha256").update(name).digest("hex").slice(0, 32);
}

export function asUuid(hex: string): string {
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
