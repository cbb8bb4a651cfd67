/** The SQL function `corro_json_contains(part, whole)`, which statements written for Corrosion use. */
import { isDeepStrictEqual } from "node:util";
import type { Database } from "@patina/sqlite";

export function addJsonContains(db: Database): void {
  db.function("corro_json_contains", { deterministic: true }, (part: unknown, whole: unknown) => {
    if (typeof part !== "string" || typeof whole !== "string") throw new Error("corro_json_contains takes JSON text");
    return contains(JSON.parse(part), JSON.parse(whole)) ? 1n : 0n;
  });
}

function contains(part: unknown, whole: unknown): boolean {
  if (!isObject(part) || !isObject(whole)) return isDeepStrictEqual(part, whole);
  return Object.entries(part).every(([name, value]) => Object.hasOwn(whole, name) && contains(value, whole[name]));
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
