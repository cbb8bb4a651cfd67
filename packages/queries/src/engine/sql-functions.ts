/** The SQL functions that connections of live queries have beside SQLite's own, or in their place. */
import { isDeepStrictEqual } from "node:util";
import { AppError, type SqlValue } from "@patina/base";
import { Database, type PreparedStatement } from "@patina/sqlite";

/** Statements that update by key call this for each row. It throws when the time is up: nothing else interrupts SQLite in a thread. */
export const TICK = "_patina_tick";

/** SQLite's date functions, with the places of the arguments that are points in time. */
export const TIME_ARGUMENTS: ReadonlyMap<string, readonly number[]> = new Map([
  ...["date", "time", "datetime", "julianday", "unixepoch"].map((name): [string, number[]] => [name, [0]]),
  ["strftime", [1]],
  ["timediff", [0, 1]],
]);

/** Whether a date function takes this argument for the current time. A missing one counts too. */
export function meansNow(value: SqlValue | undefined): boolean {
  const text = value instanceof Uint8Array ? Buffer.from(value).toString() : value;
  return text === undefined || (typeof text === "string" && /^(now|subsec|subsecond)$/i.test(text));
}

export function dependsOnTime(what: string): AppError {
  return new AppError("subscription-unsupported", `a live query cannot have ${what}, which reads the current time`, {
    hint: "Compute the time in the program and pass it as a parameter.",
  });
}

/** Has the original date functions. */
let plain: Database | undefined;

/** The word `now` may also come from a row, so the date functions are replaced by ones that refuse it. */
export function addLiveFunctions(db: Database, onTick: () => void): void {
  db.function(TICK, { deterministic: true, varargs: true }, () => {
    onTick();
    return 1;
  });
  for (const [name, places] of TIME_ARGUMENTS) {
    const byCount: PreparedStatement[] = [];
    db.function(name, { deterministic: true, varargs: true, safeIntegers: true }, (...values: unknown[]) => {
      if (places.some((at) => meansNow(values[at] as SqlValue | undefined))) throw dependsOnTime(`${name}()`);
      plain ??= new Database(":memory:").defaultSafeIntegers();
      const original = (byCount[values.length] ??= plain.prepare(`SELECT ${name}(${values.map(() => "?").join()})`));
      return original.pluck().get(values);
    });
  }
  addJsonContains(db);
}

/** `corro_json_contains(part, whole)`, which queries written for Corrosion use. */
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
