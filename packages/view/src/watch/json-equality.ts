/** Compares two states of a watched app without serialising them, so that only real changes become events. */

/** Whether two values give the same JSON. Unchanged rows and lists keep their identity, and are not read. */
export function isSameJson(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((it, at) => isSameJson(it, b[at]));
  if (!isRecord(a) || !isRecord(b)) return false;
  // As in JSON, a missing field equals an undefined one.
  const isSameAt = (name: string): boolean => isSameJson(a[name], b[name]);
  return Object.keys(a).every(isSameAt) && Object.keys(b).every((name) => Object.hasOwn(a, name) || isSameAt(name));
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
