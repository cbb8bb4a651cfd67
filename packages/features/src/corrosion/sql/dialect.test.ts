/** The bookkeeping tables of a store that lacks versions. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ReplicatedDatabase } from "@patina/database";
import { Database } from "@patina/sqlite";
import { expect, onTestFinished, test } from "vitest";
import { shortId } from "../ids.ts";
import { corrosionDialect } from "./dialect.ts";

test("missing versions are a gap of their actor until they arrive", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-dialect-"));
  const common = {
    cluster: { name: "iad", generation: 1 },
    newDbId: () => "a".repeat(16),
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);",
  };
  const open = (digit: string): ReplicatedDatabase =>
    new ReplicatedDatabase({ ...common, path: join(dir, digit), node: digit.repeat(32) });
  const [writer, reader] = [open("1"), open("2")];
  const db = new Database(join(dir, "2"), { readonly: true });
  onTestFinished(() => {
    for (const part of [db, writer, reader]) part.close();
    rmSync(dir, { recursive: true });
  });
  const writes = ["a", "b", "c"].map((id) => ({ kind: "rows", rows: [{ table: "t", values: { id } }] }) as const);
  const changes = writer
    .commit(writes, 1_790_000_000_000)
    .flatMap((outcome) => (outcome.ok ? (outcome.change ?? []) : []));
  corrosionDialect.open(db);
  const actor = Buffer.from(shortId(writer.origin), "hex");
  const gaps = db.prepare("SELECT * FROM __corro_bookkeeping_gaps");

  reader.apply(changes.slice(2));
  expect(db.prepare("SELECT * FROM crsql_db_versions").all()).toEqual([{ site_id: actor, db_version: 3 }]);
  expect(gaps.all()).toEqual([{ actor_id: actor, start: 1, end: 2 }]);
  reader.apply(changes.slice(0, 2));
  expect(gaps.all()).toEqual([]);
});
