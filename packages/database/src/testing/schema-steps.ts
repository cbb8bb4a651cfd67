/** Steps of tests that change schemas in several stores. */
import { AppError, type Change, heldVersions, must, type SqlValue } from "@patina/base";
import { expect } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";

const WALL = 1_790_000_000_000;
let tick = 0;

export const nextWallMs = (): number => WALL + ++tick;

export function sql(database: ReplicatedDatabase, text: string, ...params: SqlValue[]): Change {
  const [outcome] = database.commit([{ kind: "statements", statements: [{ sql: text, params }] }], nextWallMs());
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

export function put(database: ReplicatedDatabase, values: Record<string, SqlValue>): Change {
  const [outcome] = database.commit([{ kind: "rows", rows: [{ table: "t", values }] }], nextWallMs());
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

export function apply(database: ReplicatedDatabase, schema: string, ignored: string[] = []): Change {
  const { write } = database.schemas.plan(schema, ignored);
  const [outcome] = database.commit([{ kind: "rows", rows: [must(write, "something to apply")] }], nextWallMs());
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

/** Sends all versions of `from`, as read back from its rows. */
export function pull(to: ReplicatedDatabase, from: ReplicatedDatabase): void {
  for (const [origin, holding] of from.holdings()) {
    const wanted = heldVersions(holding).subtract(
      heldVersions(
        to.holdings().get(origin) ?? { head: 0, gaps: heldVersions(holding).subtract(heldVersions(holding)) },
      ),
    );
    const { changes, empty } = from.extract(origin, wanted, 1 << 30);
    expect(to.apply(changes, [{ origin, versions: empty }]).quarantined).toEqual([]);
  }
}

export const all = (database: ReplicatedDatabase, table = "t"): SqlValue[][] =>
  database.read(`SELECT * FROM ${table} ORDER BY 1`);
export const codeOf = (work: () => unknown): string => {
  try {
    work();
  } catch (thrown) {
    return thrown instanceof AppError ? thrown.code : String(thrown);
  }
  return "ok";
};
