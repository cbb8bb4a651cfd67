/** Schema changes end the live queries of dropped tables, although no row of them was written. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must, type RowWrite, type Write } from "@patina/base";
import { ReplicatedDatabase } from "@patina/database";
import { afterEach, beforeEach, expect, test } from "vitest";
import { LiveQueriesHost } from "./host.ts";

const KEPT = "CREATE TABLE kept (id TEXT NOT NULL PRIMARY KEY);";
const NOTES = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);";

let dir: string;
let database: ReplicatedDatabase;
let host: LiveQueriesHost;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-live-schema-"));
  const path = join(dir, "state.db");
  const node = "1".padStart(32, "0");
  const cluster = { name: "iad", generation: 1 };
  database = new ReplicatedDatabase({ path, cluster, node, newDbId: () => "a".repeat(16), schemaSql: KEPT + NOTES });
  host = new LiveQueriesHost(path, { firstChangeId: 0 });
});

afterEach(async () => {
  await host.close();
  database.close();
  rmSync(dir, { recursive: true, force: true });
});

function commit(...rows: RowWrite[]): void {
  const outcomes = database.commit([{ kind: "rows", rows } satisfies Write], 1_790_000_000_000);
  for (const outcome of outcomes) if (outcome.ok) host.onChanged(outcome.rows);
}

const apply = (sql: string, ignored: string[] = []): void => {
  commit(must(database.schemas.plan(sql, ignored).write, "a new schema"));
};

/** The first lines of a stream, up to the end of its rows. */
async function begun(sql: string): Promise<AsyncGenerator<string, void, void>> {
  const { lines } = await host.open(sql, [], { from: undefined, skipRows: false });
  for (let text = ""; !text.includes('"eoq"');) text += (await lines.next()).value ?? "";
  return lines;
}

test("a query of a dropped table ends at once, and others go on", async () => {
  commit({ table: "notes", values: { id: "a" } });
  const notes = await begun("SELECT id FROM notes");
  const kept = await begun("SELECT id FROM kept");
  apply(KEPT, ["notes"]);
  const { value } = await notes.next();
  expect(JSON.parse(value ?? "")).toMatchObject({ code: "subscription-unknown", error: expect.any(String) });
  expect((await notes.next()).done).toBe(true);
  commit({ table: "kept", values: { id: "b" } });
  expect((await kept.next()).value).toBe('{"change":["insert",1,["b"],1]}\n');
});

test("a table that is dropped and recreated at once shows none of its old rows", async () => {
  commit({ table: "notes", values: { id: "a" } });
  const notes = await begun("SELECT id FROM notes");
  apply(KEPT, ["notes"]);
  commit(database.schemas.buildDropWrite(["notes"]));
  apply(KEPT + NOTES); // Both changes happen in one turn, before the thread gets a request.
  expect((await notes.next()).value).toBe('{"change":["delete",1,["a"],1]}\n');
});

test("a query from before a restart does not keep a new client from the new columns", async () => {
  await begun("SELECT * FROM notes");
  await host.close();
  apply(KEPT + NOTES.replace("KEY)", "KEY, body TEXT)"));
  host = new LiveQueriesHost(join(dir, "state.db"));
  const { lines } = await host.open("SELECT * FROM notes", [], { from: undefined, skipRows: false });
  expect((await lines.next()).value).toBe('{"columns":["id","body"]}\n');
});
