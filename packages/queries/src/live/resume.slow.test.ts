/**
 * A subscription outlasts restarts, silence and the failure of other queries. Its client resumes with the last change id it has seen, and
 * never in the changes of another query with the same text.
 */
import { copyFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needsLinux } from "@patina/base/testing";
import { ReplicatedDatabase } from "@patina/database";
import { Database } from "@patina/sqlite";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { defaultLiveQueriesConfig } from "./config.ts";
import { LiveQueriesHost } from "./host.ts";

const SQL = "SELECT id FROM notes";

let dir: string;
let database: ReplicatedDatabase;
let host: LiveQueriesHost;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-live-resume-"));
  const cluster = { name: "iad", generation: 1 };
  const schemaSql = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);";
  const node = "1".padStart(32, "0");
  database = new ReplicatedDatabase({
    path: join(dir, "state.db"),
    cluster,
    node,
    newDbId: () => "a".repeat(16),
    schemaSql,
  });
  host = new LiveQueriesHost(join(dir, "state.db"));
});

afterEach(async () => {
  await host.close();
  database.close();
  rmSync(dir, { recursive: true, force: true });
});

/** Follows the query, writes as many notes, and returns the last change id. */
async function follow(
  prefix: string,
  count: number,
): Promise<{ id: string; last: number; leave: () => Promise<unknown> }> {
  const { id, lines } = await host.open(SQL, [], { from: undefined, skipRows: true });
  let text = (await lines.next()).value ?? "";
  for (let i = 0; i < count; i++) {
    const rows = [{ table: "notes", values: { id: `${prefix}${i}` } }];
    for (const outcome of database.commit([{ kind: "rows", rows }], 1_790_000_000_000)) {
      if (outcome.ok) host.onChanged(outcome.rows);
    }
    text = (await lines.next()).value ?? "";
  }
  const { change } = JSON.parse(text.trim().split("\n").at(-1) ?? "") as {
    change: [string, number, unknown[], number];
  };
  return { id, last: change[3], leave: async () => lines.return() };
}

const resume = async (from: number): Promise<unknown> => host.open(SQL, [], { from, skipRows: false });
const unknown = { code: "subscription-unknown" };

async function restart(meanwhile: (journal: string) => unknown): Promise<void> {
  await host.close();
  meanwhile(join(dir, "live.db"));
  host = new LiveQueriesHost(join(dir, "state.db"));
}

test("after a restart it receives what it missed, also what changed while no query was live", async () => {
  const { id, last } = await follow("n", 3);
  const rows = [{ table: "notes", values: { id: "n0" }, deleted: true }];
  await restart(() => database.commit([{ kind: "rows", rows }], 1_790_000_000_000));
  const { lines } = await host.attach(id, { from: last - 1, skipRows: false });
  const missed = `{"change":["insert",3,["n2"],${last}]}\n{"change":["delete",1,["n0"],${last + 1}]}\n`;
  expect((await lines.next()).value).toBe(missed);
  await expect(resume(last)).resolves.toMatchObject({ id });
});

const LOSSES: Readonly<Record<string, (journal: string) => unknown>> = {
  "is damaged": (journal) => writeFileSync(journal, "no database".repeat(100)),
  "was open when the machine crashed": (journal) =>
    new Database(journal).exec("UPDATE mark SET boot = 'earlier'").close(),
  "is a copy": (journal) => {
    copyFileSync(journal, `${journal}.copy`);
    renameSync(`${journal}.copy`, journal);
  },
};

test.each(Object.entries(LOSSES))("if the journal %s, it is told to start over", async (_, lose) => {
  const { last } = await follow("before-", 3);
  await restart(lose);
  await follow("after-", 4);
  await expect(resume(last)).rejects.toMatchObject(unknown);
  const { lines } = await host.open(SQL, [], { from: last, skipRows: false, mayReset: true });
  expect((await lines.next()).value).toMatch(/^{"reset":{"reason":".+"}}\n{"columns":\["id"\]}\n$/);
  expect((await lines.next()).value?.match(/"row"/g)).toHaveLength(7);
});

test("after the query was dropped for lack of clients and opened again, it is told to start over", async () => {
  await host.close();
  host = new LiveQueriesHost(join(dir, "state.db"), { config: { ...defaultLiveQueriesConfig, idleMs: 1 } });
  const first = await follow("before-", 3);
  await first.leave();
  await vi.waitFor(async () => {
    const resumed = await host.open(SQL, [], { from: first.last, skipRows: false }).catch(() => undefined);
    await resumed?.lines.return(); // Still open: leaves again, so that it can be dropped.
    expect(resumed).toBeUndefined();
  }, 20_000);
  await follow("after-", 4);
  await expect(resume(first.last)).rejects.toMatchObject(unknown);
});

test("an idle stream gets spaces, after which the next line is still JSON", async () => {
  await host.close();
  host = new LiveQueriesHost(join(dir, "state.db"), {
    config: { ...defaultLiveQueriesConfig, keepAliveMs: 5 },
    firstChangeId: 0,
  });
  const { lines } = await host.open(SQL, [], { from: undefined, skipRows: true });
  await lines.next();
  let text = (await lines.next()).value ?? "";
  expect(text).toBe(" ");
  const [outcome] = database.commit(
    [{ kind: "rows", rows: [{ table: "notes", values: { id: "a" } }] }],
    1_790_000_000_000,
  );
  if (outcome?.ok === true) host.onChanged(outcome.rows);
  while (!text.endsWith("\n")) text += (await lines.next()).value ?? "\n";
  expect(JSON.parse(text)).toEqual({ change: ["insert", 1, ["a"], 1] });
});

test("a query that needs too much memory ends alone", needsLinux("/proc"), async () => {
  await host.close();
  host = new LiveQueriesHost(join(dir, "state.db"), {
    config: { ...defaultLiveQueriesConfig, runBytesMax: 128 << 20, deadlineMs: 50_000 },
  });
  const { id, last } = await follow("n", 1);
  const greedy =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT length(group_concat(hex(zeroblob(999)))) FROM n";
  await expect(host.open(greedy, [], { from: undefined, skipRows: false })).rejects.toMatchObject({
    code: "sql-memory",
  });
  await expect(resume(last)).resolves.toMatchObject({ id });
});
