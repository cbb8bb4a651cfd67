/**
 * An agent with 50 followers is killed while it and its peer take up to 1,000 writes a second. Every follower must go on with exactly the
 * next change, without a reset, and end with the rows of its query.
 */
import { setTimeout as delay } from "node:timers/promises";
import { Follower } from "@patina/queries/testing";
import { until } from "@patina/testkit";
import { expect, test } from "vitest";
import { withScratch } from "../../scratch.ts";
import type { SqlClient, SqlStatement } from "../../subjects/sql-client.ts";
import { SqlAgents } from "../../subjects/sql-agents.ts";

/** `PATINA_PROOF=10 npm test -- killed-agent.proof` kills it ten times. */
const KILLS = Number(process.env["PATINA_PROOF"] ?? 1);
const APPS = 10;
const WRITES_PER_LIFE = 1500;
/** A busy machine takes fewer writes, instead of queueing them without end. */
const IN_FLIGHT_MAX = 256;
const WITHIN_MS = 90_000;
const RETRY_MS = 100;

const SHAPES = [
  "SELECT id, n FROM machines WHERE app = ?",
  "SELECT m.id, w.n FROM machines m LEFT JOIN workers w ON w.id = m.worker WHERE app = ?",
  "SELECT worker, count(*), sum(n) FROM machines WHERE app = ? GROUP BY worker",
  "SELECT count(*), max(n) FROM machines WHERE app = ?",
  "SELECT id, n FROM machines WHERE app = ? ORDER BY n DESC LIMIT 3",
];

function writeOf(n: number): SqlStatement {
  if (n % 13 === 0) return ["REPLACE INTO workers VALUES (?, ?)", [`w${n % 47}`, n]];
  if (n % 7 === 0) return ["DELETE FROM machines WHERE id = ?", [`m${n % 211}`]];
  return [
    "REPLACE INTO machines (id, app, worker, n) VALUES (?, ?, ?, ?)",
    [`m${n % 211}`, `a${n % APPS}`, `w${n % 47}`, n],
  ];
}

class Resuming extends Follower {
  readonly statement: SqlStatement;
  readonly ids = new Set<unknown>();
  connections = 0;

  constructor(statement: SqlStatement) {
    super();
    this.statement = statement;
  }

  /** An event that cannot follow the earlier ones throws, which fails the run. */
  async follow(client: SqlClient, over: AbortSignal): Promise<void> {
    for (; !over.aborted; await delay(RETRY_MS)) {
      const stream = await client
        .stream(this.statement, `?reset=true&from=${this.changeId ?? 0}`)
        .catch(() => undefined);
      if (stream === undefined) continue;
      this.onReconnect();
      this.connections++;
      this.ids.add(stream.headers["corro-query-id"]);
      await new Promise((resolve) =>
        stream
          .on("data", (text: string) => this.take(text))
          .on("error", resolve)
          .on("close", resolve),
      );
    }
  }
}

/** One write a millisecond. A third of them go to the agent that is killed, and to its peer while it is down. */
function startWrites(cluster: SqlAgents): {
  readonly counts: { done: number; open: number };
  readonly stop: () => void;
} {
  const counts = { done: 0, open: 0 };
  const beganMs = performance.now();
  let n = 0;
  const timer = setInterval(() => {
    for (; n < performance.now() - beganMs; n++) {
      if (counts.open >= IN_FLIGHT_MAX) continue;
      const statements = [writeOf(n)];
      const at = async (agent: number): Promise<void> => cluster.client(agent).transact(statements);
      counts.open++;
      void at(n % 3 === 0 ? 1 : 0)
        .catch(async () => at(0))
        .then(
          () => counts.done++,
          () => undefined,
        )
        .finally(() => counts.open--);
    }
  }, 5);
  return { counts, stop: () => clearInterval(timer) };
}

async function killUnderWrites(cluster: SqlAgents, followers: readonly Resuming[]): Promise<string> {
  await until("all follow", () => followers.every(({ changeId }) => changeId !== undefined), WITHIN_MS);
  const { counts, stop } = startWrites(cluster);
  const beganMs = performance.now();
  try {
    for (let kill = 1; kill <= KILLS; kill++) {
      const wanted = counts.done + WRITES_PER_LIFE;
      await until("writes flow", () => counts.done > wanted, WITHIN_MS);
      await cluster.service(1).kill();
      cluster.service(1).launch();
      await until("all have resumed", () => followers.every(({ connections }) => connections > kill), WITHIN_MS);
    }
  } finally {
    stop();
  }
  const rate = Math.round((counts.done * 1000) / (performance.now() - beganMs));
  await until("the writes have ended", () => counts.open === 0, WITHIN_MS);
  for (const follower of followers) {
    await until(
      `the follower of ${follower.statement.join(" with ")} has its rows`,
      async () => {
        const results = await Promise.all([0, 1].map(async (agent) => cluster.client(agent).rows(follower.statement)));
        return results.every(
          (rows) =>
            rows
              .map((row) => JSON.stringify(row))
              .sort()
              .join() === follower.rows().join(),
        );
      },
      WITHIN_MS,
    );
  }
  return `${KILLS} kills, ${counts.done} writes at ${rate}/s, ${followers.reduce((sum, it) => sum + it.changes, 0)} events`;
}

test("followers of a killed agent resume exactly", { timeout: (KILLS + 2) * WITHIN_MS }, async ({ annotate }) => {
  const followers = SHAPES.flatMap((sql) => Array.from({ length: APPS }, (_, app) => new Resuming([sql, [`a${app}`]])));
  const over = new AbortController();
  const work = async (cluster: SqlAgents): Promise<string> => {
    for (const follower of followers) void follower.follow(cluster.client(1), over.signal);
    return killUnderWrites(cluster, followers).finally(() => over.abort());
  };
  await annotate(await withScratch(async (dir) => SqlAgents.with("Patina", dir, 2, work)));
  expect(followers.map(({ ids, resets, changes }) => [ids.size, resets, changes > 0])).toEqual(
    followers.map(() => [1, 0, true]),
  );
});
