/** Corrosion's ids have 128 bits, where a Patina origin has 192. */
import { createHash } from "node:crypto";

/** 32 hex digits, the same at every agent. An origin's node alone would not do: a new database counts its versions from 1 again. */
export function shortId(name: string): string {
  return createHash("sha256").update(name).digest("hex").slice(0, 32);
}

export function asUuid(hex: string): string {
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
