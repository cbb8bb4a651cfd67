/** Compares the model of the index table with the store: the same writes with the same stamps give the same rows. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Change, RowWrite } from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import { placementWrites } from "@patina/router";
import { expect, test } from "vitest";
import { SCRATCH_DIR } from "../../machine/scratch.ts";
import { type IndexState, IndexTable } from "./index-table.ts";
import * as fc from "fast-check";

const schemaSql = readFileSync(new URL("../../../../../global/schema/010-placements.sql", import.meta.url), "utf8");
const WALL_MS = 1_800_000_000_000;
const ROWS = "SELECT app, region, class, _patina_epoch, _patina_hlc FROM _patina_rows_placements ORDER BY app, region";

/** One global agent as model and as store, with the changes that the other agent still lacks. */
interface Twice {
  readonly database: ReplicatedDatabase;
  readonly table: IndexTable;
  readonly changes: Change[];
  readonly states: IndexState[];
}

const write = fc.record({
  at: fc.nat(1),
  app: fc.constantFrom("a", "b"),
  class: fc.constantFrom("serving" as const, "standby" as const, undefined),
  generation: fc.integer({ min: 1, max: 2 }),
  highWater: fc.integer({ min: 1, max: 5 }).map(BigInt),
});
const step = fc.oneof({ weight: 4, arbitrary: write }, { weight: 1, arbitrary: fc.constant("told" as const) });

test("the model and the store have the same rows after any sequence of writes and exchanges", async () => {
  const dir = mkdtempSync(join(SCRATCH_DIR, "patina-model-"));
  let databases = 0;
  const twice = (): Twice => {
    const id = (++databases).toString(16);
    const path = join(dir, `${id}.db`);
    const cluster = { name: "global", generation: 1 };
    const database = new ReplicatedDatabase({
      path,
      cluster,
      node: id.padStart(32, "0"),
      newDbId: () => id.padStart(16, "0"),
      schemaSql,
    });
    return { database, table: new IndexTable(database.origin), changes: [], states: [] };
  };
  const property = fc.property(fc.array(step, { maxLength: 25 }), (steps) => {
    const both = [twice(), twice()] as const;
    try {
      for (const each of steps) {
        if (each === "told") tell(both);
        else publish(both[each.at === 0 ? 0 : 1], placementWrites("iad", each.generation, [each]));
        for (const one of both) expect(ofTable(one)).toEqual(ofStore(one));
      }
      tell(both);
      for (const one of both) expect(ofTable(one)).toEqual(ofStore(one));
      expect(ofTable(both[0])).toEqual(ofTable(both[1]));
    } finally {
      for (const { database } of both) database.close();
    }
  });
  await fc.assert(property, { numRuns: 120 });
  rmSync(dir, { recursive: true });
});

function publish({ database, table, changes, states }: Twice, rows: readonly RowWrite[]): void {
  const [outcome] = database.commit([{ kind: "rows", rows }], WALL_MS);
  if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  if (outcome.change !== undefined) changes.push(outcome.change);
  states.push(...table.write(rows));
}

/** Each agent receives everything that the other has published. */
function tell([a, b]: readonly [Twice, Twice]): void {
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    to.database.apply(from.changes.splice(0));
    for (const state of from.states.splice(0)) to.table.join(state);
  }
}

function ofStore({ database }: Twice): unknown[] {
  return database.read(ROWS);
}

function ofTable({ table }: Twice): unknown[] {
  return table.placements().map(({ app, region, class: cls, epoch, hlc }) => [app, region, cls, epoch, hlc]);
}
