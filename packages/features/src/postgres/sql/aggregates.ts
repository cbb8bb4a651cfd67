/**
 * Registers `sum` and `avg` aggregates for `float8` and `numeric` values, which compiled PostgreSQL queries call
 * instead of SQLite's own. SQLite's versions round differently from PostgreSQL's, return NULL for NaN, and never report
 * an overflow.
 */
import type { SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import {
  type Decimal,
  decimalOf,
  floatResult,
  nearestSqliteNumber,
  applyToDecimals,
  quotientOf,
  withoutNoise,
} from "../values/arithmetic.ts";
import type { Value } from "../values/text-forms.ts";

interface Summing<Sum> {
  readonly zero: Sum;
  readonly add: (sum: Sum, value: Value) => Sum;
  readonly results: Readonly<Record<"sum" | "avg", (sum: Sum, count: number) => Value>>;
}

const FLOATS: Summing<number> = {
  zero: 0,
  add: (sum, value) => floatResult("+", sum, value),
  results: { sum: (sum) => sum, avg: (sum, count) => sum / count },
};

const DECIMALS: Summing<Decimal> = {
  zero: decimalOf(0),
  add: (sum, value) => applyToDecimals("+", sum, decimalOf(value)),
  results: {
    sum: (sum) => withoutNoise(nearestSqliteNumber(sum)),
    avg: (sum, count) => quotientOf(sum, decimalOf(count)),
  },
};

export function addAggregates(db: Database): void {
  addSumming(db, "float8", FLOATS);
  addSumming(db, "numeric", DECIMALS);
}

function addSumming<Sum>(db: Database, type: string, { zero, add, results }: Summing<Sum>): void {
  for (const [name, result] of Object.entries(results)) {
    db.aggregate<{ sum: Sum; count: number }>(`patina_${name}_${type}`, {
      deterministic: true,
      safeIntegers: true,
      start: () => ({ sum: zero, count: 0 }),
      step: (state, given: unknown) => {
        const value = given as SqlValue;
        if (value === null) return;
        state.sum = add(state.sum, value);
        state.count++;
      },
      // SQLite allows OVER only for an aggregate that has `inverse`. It is never called, because the compiler makes
      // SQLite recompute every moving frame.
      inverse: () => {
        throw new Error(`${name} cannot take a row out of its frame`);
      },
      result: ({ sum, count }) => (count === 0 ? null : result(sum, count)),
    });
  }
}
