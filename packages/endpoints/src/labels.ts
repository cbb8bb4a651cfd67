/** Reads the columns `tags` and `meta` of a machine. Any program may write them, so an odd value must not fail a whole list. */
import type { MachineRow } from "./endpoint-list.js";

/** A JSON array, or words with commas between them. */
export function tagsOf({ tags }: MachineRow): string[] {
  if (typeof tags !== "string") return [];
  const list = jsonIn(tags, "[");
  if (Array.isArray(list)) return list.filter(isScalar).map(String);
  return tags
    .split(",")
    .map((tag) => tag.trim())
    .filter((tag) => tag !== "");
}

/** A JSON object. */
export function metaOf({ meta }: MachineRow): Record<string, string> {
  return scalarsOf(typeof meta === "string" ? (jsonIn(meta, "{") ?? {}) : {});
}

export function scalarsOf(object: object): Record<string, string> {
  return Object.fromEntries(
    Object.entries(object).flatMap(([key, value]) => (isScalar(value) ? [[key, String(value)]] : [])),
  );
}

function isScalar(value: unknown): value is string | number | boolean {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean";
}

function jsonIn(text: string, opening: "[" | "{"): object | undefined {
  try {
    return text.trimStart().startsWith(opening) ? (JSON.parse(text) as object) : undefined;
  } catch {
    return undefined; // The text only looks like JSON.
  }
}
