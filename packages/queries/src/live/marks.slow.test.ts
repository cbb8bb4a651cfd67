/** Marks, and queries without clients, with a real thread and a real store. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { must, Rng } from "@patina/base";
import { Database } from "@patina/sqlite";
import { ReplicatedDatabase } from "@patina/database";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { defaultLiveQueriesConfig, type LiveQueriesConfig } from "./config.ts";
import { LiveQueriesHost, type LiveStream } from "./host.ts";

const SCHEMA = `
CREATE TABLE m (id INTEGER NOT NULL PRIMARY KEY, app INTEGER NOT NULL DEFAULT 0, n INTEGER NOT NULL DEFAULT 0, "true" INTEGER);
CREATE TABLE apps (id INTEGER NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0);
`;
const QUERIES = [
  "SELECT id, n FROM m WHERE app = 1",
  "SELECT app, count(*), sum(n) FROM m GROUP BY app",
  "SELECT m.id, m.n, apps.n FROM m JOIN apps ON apps.id = m.app",
  "SELECT id, n FROM m ORDER BY n DESC, id LIMIT 20",
  "SELECT id FROM m WHERE n > (SELECT avg(n) FROM m)",
];
const MARKED = { from: undefined, skipRows: false, isMarked: true };
const PATIENTLY = { timeout: 60_000, interval: 5 };

function start(config: Partial<LiveQueriesConfig>) {
  const dir = mkdtempSync(join(tmpdir(), "patina-live-marks-"));
  const path = join(dir, "state.db");
  const identity = { cluster: { name: "iad", generation: 1 }, node: "1".repeat(32), newDbId: () => "a".repeat(16) };
  // A new database may not have a column called "true", but that of an earlier release may.
  new ReplicatedDatabase({ path, ...identity, schemaSql: SCHEMA.replace(', "true" INTEGER', "") }).close();
  const database = new ReplicatedDatabase({ path, ...identity, schemaSql: SCHEMA });
  const host = new LiveQueriesHost(path, { config: { ...defaultLiveQueriesConfig, ...config } });
  const db = new Database(path, { readonly: true });
  onTestFinished(async () => {
    await host.close();
    db.close();
    database.close();
    rmSync(dir, { recursive: true, force: true });
  });
  const commit = (...texts: string[]): void => {
    const statements = texts.map((sql) => ({ sql, params: [] }));
    const outcome = must(database.commit([{ kind: "statements", statements }], 1_790_000_000_000)[0], "an outcome");
    if (!outcome.ok) throw outcome.error;
    host.onChanged(outcome.rows);
  };
  commit(
    "INSERT INTO apps (id) VALUES (0), (1), (2)",
    "INSERT INTO m (id, app) WITH RECURSIVE i(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM i WHERE x < 60) SELECT x, x % 3 FROM i",
  );
  return { host, commit, resultOf: (sql: string): string => textOf(db.prepare(sql).raw().all()) };
}

function textOf(rows: Iterable<unknown>): string {
  return [...rows]
    .map((row) => JSON.stringify(row))
    .toSorted()
    .join();
}

interface Line {
  readonly row?: [number, unknown[]];
  readonly eoq?: { change_id: number };
  readonly change?: [string, number, unknown[], number];
  readonly mark?: true;
  readonly error?: string;
}

/** Keeps the rows at each mark. It can go on with another stream of the same query. */
class Follower {
  readonly marked: string[] = [];
  readonly #rows = new Map<number, unknown[]>();
  lastChange = 0;

  async read({ lines }: LiveStream): Promise<void> {
    for await (const text of lines) {
      for (const line of text.split("\n").filter((it) => it.trim() !== "")) this.#take(JSON.parse(line) as Line);
    }
  }

  async until(result: string): Promise<void> {
    await vi.waitUntil(() => this.marked.at(-1) === result, PATIENTLY);
  }

  #take({ row, eoq, change, mark }: Line): void {
    if (row !== undefined) this.#rows.set(...row);
    if (change?.[0] === "delete") this.#rows.delete(change[1]);
    else if (change !== undefined) this.#rows.set(change[1], change[2]);
    this.lastChange = change?.[3] ?? eoq?.change_id ?? this.lastChange;
    if (mark === true) this.marked.push(textOf(this.#rows.values()));
  }
}

function transactionOf(rng: Rng): string[] {
  const some = (): string => `id % ${1 + (rng.u32() % 7)} = ${rng.u32() % 2}`;
  const kinds = [
    () => `UPDATE m SET app = (app + 1) % 3 WHERE ${some()}`,
    () => `UPDATE m SET n = ${rng.u32() % 1000} WHERE ${some()}`,
    () => `UPDATE apps SET n = n + 1 WHERE ${some()}`,
    () => `DELETE FROM m WHERE id = ${rng.u32() % 60}`,
    () => `INSERT INTO m (id, app) VALUES (${rng.u32() % 60}, 1) ON CONFLICT DO NOTHING`,
  ];
  return Array.from({ length: 1 + (rng.u32() % 3) }, () => must(rng.pick(kinds), "a kind")());
}

describe("marks", () => {
  test.each([1, 2, 3])(
    "seed %i: the rows at each mark are the result at some commit, also under constant writes",
    async (seed) => {
      const { host, commit, resultOf } = start({ keysPerRequestMax: 7, rowsPerChunk: 5, markWithinMs: 10 * seed });
      const rng = new Rng(seed);
      const all = QUERIES.map((sql) => ({ sql, existed: new Set([resultOf(sql)]), follower: new Follower() }));
      const opening = all.map(async ({ sql, follower }) => void follower.read(await host.open(sql, [], MARKED)));
      // The writes never pause, and end only when every query has had its marks in spite of them.
      for (let commits = 0; commits < 150 || all.some(({ follower }) => follower.marked.length < 4); commits++) {
        commit(...transactionOf(rng));
        for (const { sql, existed } of all) existed.add(resultOf(sql));
        await nextTurn();
      }
      await Promise.all(opening);
      // Now each commit has settled before the next, so the marks come from updates by key.
      for (let commits = 0; commits < 15; commits++) {
        commit(...transactionOf(rng));
        for (const { sql, existed, follower } of all) {
          existed.add(resultOf(sql));
          await follower.until(resultOf(sql));
        }
      }
      for (const { sql, existed, follower } of all)
        expect(
          follower.marked.filter((rows) => !existed.has(rows)),
          sql,
        ).toEqual([]);
    },
  );
});

describe("a query without clients", () => {
  const OF_APP = "SELECT id, n FROM m WHERE app = ?";

  test.each([
    ["queries", { queriesMax: 3 }],
    ["rows", { rowsTotalMax: 65 }],
  ])("gives way at the limit of %s, and one with a client does not", async (_, limits) => {
    const { host, commit, resultOf } = start({ ...limits, awakeMs: 600_000 });
    const follower = new Follower();
    void follower.read(await host.open(OF_APP, [1n], MARKED));
    for (let n = 0; n < 8; n++)
      await (await host.open(`${OF_APP} AND n < ?`, [0n, BigInt(n + 1)], MARKED)).lines.return();
    commit("UPDATE m SET n = 5");
    await follower.until(resultOf(OF_APP.replace("?", "1")));
    expect(follower.marked).toHaveLength(2);
  });

  test("goes dormant, and a client that returns gets what it has missed", async () => {
    const { host, commit, resultOf } = start({ awakeMs: 1 });
    const [sql, follower] = [OF_APP.replace("?", "1"), new Follower()];
    const first = await host.open(sql, [], MARKED);
    void follower.read(first);
    await follower.until(resultOf(sql));
    await first.lines.return();
    await vi.waitFor(async () => expect(await host.list()).toMatchObject([{ msPerSecond: 0 }]), PATIENTLY);
    commit("UPDATE m SET n = 5 WHERE id < 30", "DELETE FROM m WHERE id > 50");
    expect(await host.list()).toMatchObject([{ msPerSecond: 0 }]);
    void follower.read(await host.attach(first.id, { ...MARKED, from: follower.lastChange }));
    await follower.until(resultOf(sql));
  });

  test("is closed when the dormant ones have too many rows", async () => {
    const { host } = start({ awakeMs: 1, restingBytesMax: 1 });
    await (await host.open(OF_APP, [1n], MARKED)).lines.return();
    await vi.waitFor(async () => expect(await host.list()).toEqual([]), PATIENTLY);
  });
});

test.each([
  ["a column named true", "SELECT id, n FROM m WHERE true = 1", []],
  ["a keyword right after a parameter", "SELECT id, n FROM m WHERE 1=?AND 2=?", [1n, 2n]],
])("a query with %s follows its rows", async (_, sql, params) => {
  const { host, commit, resultOf } = start({});
  const follower = new Follower();
  void follower.read(await host.open(sql, params, MARKED));
  commit('UPDATE m SET n = 5, "true" = 1');
  await follower.until(resultOf("SELECT id, n FROM m"));
  expect(follower.marked.at(-1)).toContain("[60,5]");
});
