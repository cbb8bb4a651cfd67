/**
 * Computes and applies the difference between two JSON objects, for the fields of an app's state other than its rows.
 * If `{ a: 1, b: { c: 2 } }` becomes `{ b: { c: 3 } }`, the patch is
 * `{ drop: ["a"], within: [["b", { set: [["c", 3]] }]] }`. An array is replaced as a whole.
 */
import { assert } from "@patina/base";
import type { FieldsPatch } from "./messages.ts";

export type Fields = Readonly<Record<string, unknown>>;

/** Undefined if the objects are equal. Changes to the value of the top-level field `except` are ignored. */
export function fieldsPatch(before: Fields, after: Fields, except?: string): FieldsPatch | undefined {
  const set: [string, unknown][] = [];
  const within: [string, FieldsPatch][] = [];
  const ownValue = (fields: Fields, key: string): unknown => (Object.hasOwn(fields, key) ? fields[key] : undefined);
  for (const [key, value] of Object.entries(after)) {
    const oldValue = ownValue(before, key);
    if (key === except || value === undefined || value === oldValue) continue;
    if (isFields(value) && isFields(oldValue)) {
      const patch = fieldsPatch(oldValue, value);
      if (patch !== undefined) within.push([key, patch]);
    } else if (JSON.stringify(value) !== JSON.stringify(oldValue)) set.push([key, value]);
  }
  const drop = Object.keys(before).filter((key) => before[key] !== undefined && ownValue(after, key) === undefined);
  if (set.length + within.length + drop.length === 0) return undefined;
  return { ...(set.length > 0 && { set }), ...(drop.length > 0 && { drop }), ...(within.length > 0 && { within }) };
}

/** Returns the patched object. It is built in a `Map`, because keys include machine ids, which may be `__proto__`. */
export function applyToFields(before: Fields, { set = [], drop = [], within = [] }: FieldsPatch): Fields {
  if (set.length + drop.length + within.length === 0) return before;
  const fields = new Map(Object.entries(before));
  for (const key of drop) fields.delete(key);
  for (const [key, value] of set) fields.set(key, value);
  for (const [key, patch] of within) {
    const inner = fields.get(key);
    assert(isFields(inner), "a patch changes only objects that were there");
    fields.set(key, applyToFields(inner, patch));
  }
  return Object.fromEntries(fields);
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
