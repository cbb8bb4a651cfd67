/**
 * Registers custom SQL functions on the SQLite connections of live queries (SQL subscriptions). One function enforces
 * deadlines, and one exists for compatibility with Corrosion. SQLite's date functions are replaced by versions that
 * reject the current time, because such a result would change without any row changing, and clients would not be told.
 */
import { AppError, type SqlValue } from "@patina/base";
import { addJsonContains } from "@patina/database/threads";
import { Database, type PreparedStatement } from "@patina/sqlite";

/**
 * The function that incremental updates call for each row. It throws when their time is up, which is the only way to
 * interrupt SQLite in a thread.
 */
export const TICK = "_patina_tick";

/** SQLite's date functions, each with the positions of its arguments that are points in time. */
export const TIME_ARGUMENTS: ReadonlyMap<string, readonly number[]> = new Map([
  ...["date", "time", "datetime", "julianday", "unixepoch"].map((name): [string, number[]] => [name, [0]]),
  ["strftime", [1]],
  ["timediff", [0, 1]],
]);

/** Whether a date function interprets this argument as the current time, as it also does with a missing argument. */
export function meansNow(value: SqlValue | undefined): boolean {
  const text = value instanceof Uint8Array ? Buffer.from(value).toString() : value;
  return text === undefined || (typeof text === "string" && /^(now|subsec|subsecond)$/i.test(text));
}

export function currentTimeError(what: string): AppError {
  return new AppError("subscription-unsupported", `a live query cannot have ${what}, which reads the current time`, {
    hint: "Compute the time in the program and pass it as a parameter.",
  });
}

/** An in-memory connection that still has SQLite's original date functions, to which the replacements delegate. */
let unmodifiedDb: Database | undefined;

/**
 * Registers all the functions. Checking a query's text for `now` is not enough, because the word can also come from a
 * row.
 */
export function addLiveFunctions(db: Database, onTick: () => void): void {
  db.function(TICK, { deterministic: true, varargs: true }, () => {
    onTick();
    return 1;
  });
  for (const [name, timePositions] of TIME_ARGUMENTS) {
    const callOriginal = originalFunction(name);
    db.function(name, { deterministic: true, varargs: true, safeIntegers: true }, (...values: unknown[]) => {
      if (timePositions.some((at) => meansNow(values[at] as SqlValue | undefined))) throw currentTimeError(`${name}()`);
      return callOriginal(values);
    });
  }
  addJsonContains(db);
}

/** Returns a way to call SQLite's own version of a function, through a statement such as `SELECT date(?,?)`. */
function originalFunction(name: string): (values: unknown[]) => unknown {
  const statementsByArgumentCount: PreparedStatement[] = [];
  return (values) => {
    unmodifiedDb ??= new Database(":memory:").defaultSafeIntegers();
    let statement = statementsByArgumentCount[values.length];
    if (statement === undefined) {
      statement = unmodifiedDb.prepare(`SELECT ${name}(${values.map(() => "?").join()})`);
      statementsByArgumentCount[values.length] = statement;
    }
    return statement.pluck().get(values);
  };
}
