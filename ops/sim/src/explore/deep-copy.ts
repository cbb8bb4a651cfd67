/** Copies graphs of plain data and of class instances whose private fields were made readable (`readable-fields.ts`). */

export interface CopyRules {
  /** Objects that never change, which both copies use. */
  isShared(value: object): boolean;
  /** Objects that replace the values in their maps and never change them. */
  hasLooseMaps?(value: object): boolean;
}

type Fields = Record<string, unknown>;

/** References inside the graph lead to the copies. Functions are shared, so none may refer to an object of the graph. */
export function deepCopy<T>(root: T, rules: CopyRules): T {
  const made = new Map<object, object>();
  const copy = (value: unknown): unknown => {
    if (typeof value !== "object" || value === null || rules.isShared(value)) return value;
    return made.get(value) ?? copyObject(value);
  };
  const copyObject = (value: object): object => {
    const target = emptyLike(value);
    made.set(value, target);
    if (value instanceof Uint8Array) return target;
    if (value instanceof Map) {
      for (const [key, item] of value as Map<unknown, unknown>)
        (target as Map<unknown, unknown>).set(copy(key), copy(item));
    } else if (value instanceof Set) {
      for (const item of value as Set<unknown>) (target as Set<unknown>).add(copy(item));
    } else if (Array.isArray(value)) {
      for (const item of value as unknown[]) (target as unknown[]).push(copy(item));
    } else {
      const isLoose = rules.hasLooseMaps?.(value) === true;
      for (const key of Object.keys(value)) {
        const field = (value as Fields)[key];
        (target as Fields)[key] = isLoose && field instanceof Map ? new Map(field) : copy(field);
      }
    }
    return target;
  };
  return copy(root) as T;
}

function emptyLike(value: object): object {
  if (value instanceof Uint8Array) return Uint8Array.from(value);
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  return Array.isArray(value) ? [] : (Object.create(Object.getPrototypeOf(value) as object) as object);
}
