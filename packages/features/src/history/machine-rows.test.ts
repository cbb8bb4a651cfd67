/** Rows that are read in batches keep their order, whatever their tables and keys are. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ReplicatedDatabase } from "@patina/database";
import { expect, onTestFinished, test } from "vitest";
import { MachineRows } from "./machine-rows.ts";

const SCHEMA = `
-- @app app
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '');
-- @app column2
CREATE TABLE jobs (column1 INTEGER NOT NULL, part BLOB NOT NULL, column2 TEXT NOT NULL DEFAULT '', PRIMARY KEY (column1, part));`;

test("each row gets its own state, and a missing row or an outdated key counts as deleted", () => {
  const dir = mkdtempSync(join(tmpdir(), "history-"));
  const database = new ReplicatedDatabase({
    path: join(dir, "state.db"),
    cluster: { name: "iad", generation: 1 },
    node: "1".repeat(32),
    newDbId: () => "1".repeat(16),
    schemaSql: SCHEMA,
  });
  onTestFinished(() => {
    database.close();
    rmSync(dir, { recursive: true });
  });
  const numbers = Array.from({ length: 127 }, (_, n) => 127 - n);
  const exists = (n: number): boolean => n % 3 > 0;
  const rows = numbers.filter(exists).flatMap((n) => [
    { table: "machines", values: { id: `m${n}`, app: `web${n}` } },
    { table: "jobs", values: { column1: BigInt(n), part: Buffer.of(n), column2: `job${n}` } },
  ]);
  expect(database.commit([{ kind: "rows", rows }], 1000)).toMatchObject([{ ok: true }]);

  const wanted = numbers.flatMap((n) => [
    { table: "machines", key: [`m${n}`], app: exists(n) ? `web${n}` : undefined },
    { table: "jobs", key: [BigInt(n), Buffer.of(n)], app: exists(n) ? `job${n}` : undefined },
    { table: "jobs", key: [BigInt(n)], app: undefined },
    { table: "dropped", key: [`m${n}`], app: undefined },
  ]);
  const seen = new MachineRows(database, "address").observe(wanted, 2000);
  expect(seen.map(({ row, atMs }) => [row?.app, atMs])).toEqual(
    wanted.map(({ app }) => [app, app === undefined ? 2000 : 1000]),
  );
});
