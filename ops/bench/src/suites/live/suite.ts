/** Live queries at one agent, with writes at another: many small ones, and joins and aggregates of large tables. */
import { setTimeout as delay } from "node:timers/promises";
import { LOST_AFTER_MS, within } from "../../pacing.ts";
import { type Figure, figure, figureAlone } from "../../report.ts";
import type { SqlStatement } from "../../subjects/sql-client.ts";
import { putMachine, SqlAgents, WORKERS } from "../../subjects/sql-agents.ts";
import type { SuiteOptions } from "../suite.ts";
import { manyQueries } from "./many-queries.ts";
import { measuredOf, NumberedWrites, type Reading, spreadOf } from "./readings.ts";

const FULL = { rounds: 3, seconds: 5, rows: 100_000, changes: 40 };
const QUICK = { rounds: 1, seconds: 0.5, rows: 5000, changes: 3 };
const KNOWN_WITHIN_MS = 100;
const BETWEEN_CHANGES_MS = 150;

const setMachine = (n: number): SqlStatement => putMachine(n, n);
const setWorker = (n: number): SqlStatement => ["UPDATE workers SET n = ? WHERE id = ?", [n, `w${n}`]];
const JOIN = "SELECT m.id, max(m.n, w.n) FROM machines m JOIN workers w ON w.id = m.worker";

/** Each query stays open while the later ones are measured. The first is the yardstick. */
const LARGE: readonly (readonly [name: string, sql: string, change: typeof setMachine])[] = [
  ["one table", "SELECT id, n FROM machines", setMachine],
  ["join with 10,000 workers, a machine changes", JOIN, setMachine],
  ["join with 10,000 workers, a worker changes", JOIN, setWorker],
  ["aggregate in 1,000 groups", "SELECT app, count(*), max(n) FROM machines GROUP BY app", setMachine],
  ["aggregate of all rows", "SELECT count(*), sum(n), max(n) FROM machines", setMachine],
];

export async function liveSuite({ isQuick, dir }: SuiteOptions): Promise<Figure[]> {
  const { rounds, seconds, rows, changes } = isQuick ? QUICK : FULL;
  const many = measuredOf(await SqlAgents.with("Patina", dir, 2, async (it) => manyQueries(it, rounds, seconds)));
  const large = measuredOf(await SqlAgents.with("Patina", dir, 2, async (it) => largeQueries(it, rows, changes)));
  return [
    ...many.map((it) =>
      it.name.includes("knows") ? figureAlone(it, { of: "value", atMost: KNOWN_WITHIN_MS }) : figure(it),
    ),
    ...large.map((it, i) => (i < 2 ? figure(it) : figure(it, { versus: large[i % 2] ?? it, better: "less" }))),
  ];
}

async function largeQueries(cluster: SqlAgents, rows: number, changes: number): Promise<Reading[]> {
  await cluster.load(WORKERS, (row) => ["INSERT INTO workers (id) VALUES (?)", [`w${row}`]]);
  await cluster.load(rows, (row) => putMachine(row, 0));
  await cluster.copied(1);
  const writes = new NumberedWrites(cluster.client(0));
  const readings: Reading[] = [];
  for (const [name, sql, change] of LARGE) {
    const timesMs: number[] = [];
    await cluster.client(1).follow([sql, []], (n) => (timesMs.length <= changes ? writes.onSeen(n) : undefined));
    while (timesMs.length <= changes) {
      await delay(BETWEEN_CHANGES_MS);
      const sentMs = performance.now();
      timesMs.push((await within(LOST_AFTER_MS, writes.deliver(change), name)) - sentMs);
    }
    readings.push(...spreadOf(`${rows.toLocaleString("en-US")} rows, ${name}`, timesMs.slice(1))); // The first one warms up.
  }
  return readings;
}
