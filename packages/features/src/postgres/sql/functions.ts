/**
 * Registers the PostgreSQL functions and operators that SQLite lacks or handles differently, when a query process opens
 * its SQLite connection. Each gets the prefix `patina_`, and the compiler generates calls to them: a client's
 * `upper(app)` becomes `patina_upper(app)`. The implementations are in the neighbouring `*-functions.ts` files.
 */
import type { SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { sqlStateError } from "../refusals.ts";
import { CATALOG_FUNCTIONS } from "./catalog-functions.ts";
import { NUMBER_FUNCTIONS, toFiniteNumber } from "./number-functions.ts";
import { TEXT_FUNCTIONS } from "./text-functions.ts";
import { TIME_FUNCTIONS } from "./time-functions.ts";
import { NULL_AWARE_FUNCTIONS, VALUE_FUNCTIONS } from "./value-functions.ts";

type Functions<Argument> = Readonly<Record<string, (...args: Argument[]) => SqlValue | boolean>>;

interface CallingRules<Argument> {
  /** Converts an argument from its SQLite value. The compiler has already checked the argument's type. */
  readonly convertArgument: (value: SqlValue) => Argument;
  /** By default, any NULL argument gives a NULL result, and the function is not called. */
  readonly acceptsNull?: boolean;
  /** Whether a result of NaN or infinity fails the query. */
  readonly needsFiniteResult?: boolean;
}

export function addFunctions(db: Database): void {
  register<string>(db, { ...CATALOG_FUNCTIONS, ...TEXT_FUNCTIONS, ...TIME_FUNCTIONS }, { convertArgument: String });
  register(db, NUMBER_FUNCTIONS, { convertArgument: toFiniteNumber, needsFiniteResult: true });
  // The last two groups take their arguments unchanged. `?? ""` is only for TypeScript: without `acceptsNull`,
  // `register` returns NULL before it would convert a NULL argument.
  register(db, VALUE_FUNCTIONS, { convertArgument: (value) => value ?? "" });
  register(db, NULL_AWARE_FUNCTIONS, { convertArgument: (value) => value, acceptsNull: true });
  registerGenerateSeries(db);
}

function register<Argument>(db: Database, functions: Functions<Argument>, rules: CallingRules<Argument>): void {
  const { convertArgument, acceptsNull = false, needsFiniteResult = false } = rules;
  const options = { deterministic: true, varargs: true, safeIntegers: true };
  for (const [name, compute] of Object.entries(functions)) {
    db.function(`patina_${name}`, options, (...values: SqlValue[]) => {
      if (!acceptsNull && values.includes(null)) return null;
      const result = compute(...values.map(convertArgument));
      if (needsFiniteResult && typeof result === "number" && !Number.isFinite(result)) {
        throw sqlStateError("22003", `${name} has no result for ${values.join(" and ")}`, "Leave such values out.");
      }
      return typeof result === "boolean" ? BigInt(result) : result;
    });
  }
}

/** Adds the table function `generate_series`. For example, `generate_series(1, 5, 2)` has the rows 1, 3 and 5. */
function registerGenerateSeries(db: Database): void {
  db.table("generate_series", {
    columns: ["value"],
    parameters: ["start", "stop", "step"],
    safeIntegers: true,
    *rows(start: unknown, stop: unknown, step: unknown = 1n) {
      if (start === null || stop === null || step === null) return;
      if (typeof start !== "bigint" || typeof stop !== "bigint" || typeof step !== "bigint" || step === 0n) {
        throw new Error("generate_series takes integers, and a step that is not 0");
      }
      for (let value = start; step > 0n ? value <= stop : value >= stop; value += step) yield [value];
    },
  });
}
