/** Checks the region and the histories of all clients, once the faults are over and no client writes any more. */
import { seconds, until } from "@patina/testkit";
import { divergencesAt } from "../runner/divergence.ts";
import { type Rows, rowsAt } from "./clients/client.ts";
import type { Clients } from "./clients/clients.ts";
import type { Follower } from "./clients/follower.ts";
import type { Watcher } from "./clients/watcher.ts";
import type { History } from "./history.ts";
import { waitUntilCovered } from "./checkpoints.ts";
import { verifyFleet } from "./patina.ts";
import type { Region } from "./agents.ts";
import type { Report } from "../runner/report.ts";

const SETTLED_WITHIN_MS = 90_000;
const WRITE_WINS_WITHIN_MS = 10_000;
const FOLLOWED_WITHIN_MS = 30_000;

interface Parts {
  readonly region: Region;
  readonly history: History;
  readonly clients: Clients;
  readonly report: Report;
}

/** Throws `ExpectationFailed` if the agents do not become equal. All other problems are reported. */
export async function checkAfterFaults(parts: Parts): Promise<void> {
  const { region, clients, report } = parts;
  report.say(`all agents are ready and equal after ${seconds(await region.settle(SETTLED_WITHIN_MS))}`);
  report.check("a write after the faults wins everywhere", await lateWritesOf(parts));
  const { tookMs, problems } = await waitUntilCovered(region, parts.history);
  report.check("checkpoints go on after the faults", problems, `all writes covered after ${seconds(tookMs)}`);
  const rows = await checkHistories(parts);
  await checkFollowers(clients.followers, rows, report);
  await checkWatchers(clients.watchers, rows, report);
  report.check("`patina verify` finds equal copies and a correct index", await verifyFleet(region));
  report.check("no divergence", await divergencesAt(region.fleet.workers));
}

/** Compares every agent's rows with the histories. Returns the rows. */
export async function checkHistories({ region, history, clients, report }: Parts): Promise<Rows> {
  const tables = await Promise.all(region.agents.map(async (agent) => ({ agent, rows: await rowsAt(agent) })));
  const [first] = tables;
  const rows: Rows = first?.rows ?? new Map();
  const text = (of: Rows): string => JSON.stringify([...of.values()].toSorted((a, b) => (a.id < b.id ? -1 : 1)));
  const unequal = tables.filter((table) => text(table.rows) !== text(rows));
  report.check(
    "all agents have the same rows",
    unequal.map(({ agent }) => `${agent.name} differs from ${first?.agent.name}`),
    `${rows.size} rows`,
  );
  for (const client of clients.writers) report.check(client.name, client.check(rows));
  const counts = `${history.count("acknowledged")} acknowledged, ${history.count("refused")} refused, ${history.count("unknown")} without an answer`;
  const refusals = [...history.refusals].map(([code, count]) => `${count} ${code}`).join(", ");
  report.say(
    `writes: ${counts} (${refusals}); ${history.writes.filter(({ mayBeLost }) => mayBeLost).length} were only on lost disks`,
  );
  return rows;
}

async function lateWritesOf({ region, clients }: Parts): Promise<string[]> {
  const expected = await clients.registers.writeAll();
  let problems: string[] = [];
  await until(
    "the last writes are everywhere",
    async () => {
      const tables = await Promise.all(region.agents.map(async (agent) => ({ agent, rows: await rowsAt(agent) })));
      problems = tables.flatMap(({ agent, rows }) =>
        [...expected].flatMap(([key, id]) => {
          const seen = rows.get(key)?.role ?? "nothing";
          return seen === id ? [] : [`${agent.name} has ${seen} for ${key}, not ${id}`];
        }),
      );
      return problems.length === 0;
    },
    WRITE_WINS_WITHIN_MS,
  ).catch(() => undefined);
  return problems;
}

async function checkWatchers(watchers: readonly Watcher[], rows: Rows, report: Report): Promise<void> {
  let problems: string[] = [];
  await until(
    "watchers know the machines of their apps",
    () => {
      problems = watchers.flatMap((watcher) => watcher.differenceFrom(rows) ?? []);
      return problems.length === 0;
    },
    FOLLOWED_WITHIN_MS,
  ).catch(() => undefined);
  report.check("watchers", problems);
}

async function checkFollowers(followers: readonly Follower[], rows: Rows, report: Report): Promise<void> {
  for (const follower of followers) follower.stay();
  const differences = (): string[] =>
    followers.flatMap((follower) => {
      const difference = follower.differenceFrom(rows);
      return difference === undefined ? [] : [`${follower.agent.name}: ${difference}`];
    });
  await until("followers know all rows", () => differences().length === 0, FOLLOWED_WITHIN_MS).catch(() => undefined);
  const sum = (of: (follower: Follower) => number): number => followers.reduce((total, it) => total + of(it), 0);
  const facts = `${sum(({ counts }) => counts.resumed)} times resumed, ${sum(({ counts }) => counts.startedOver)} times told to start over`;
  report.check("live queries", [...followers.flatMap(({ problems }) => problems), ...differences()], facts);
}
