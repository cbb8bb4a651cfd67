/** A real agent with a clock that jumps, a query that wants too much memory, a slow link to its store, and a store that goes down. */
import { PatinaClient } from "@patina/api/client";
import { asAppError, assert } from "@patina/base";
import { missingPrograms } from "@patina/base/testing";
import { CEPH_PROGRAMS, type CephServer, startCephServer } from "@patina/checkpoint/testing";
import { Fleet, isFakeTimeInstalled, type Host, type Settings, until, WrongClock, PoorLink } from "@patina/testkit";
import { slowestAnswerMs } from "../meters/slowest-answer.ts";
import { type Figure, figure, figureAlone, unmeasured } from "../report.ts";
import { secondsOf } from "../rounds.ts";
import type { Suite, SuiteOptions } from "./suite.ts";
import { usersRegion } from "../subjects/users-region.ts";

const HOUR_MS = 3_600_000;

export const disruptionsSuite: Suite = async (options) => {
  const figures = [
    ...(await withAgent({ query: { readers: 2 } }, greedyQuery)),
    ...(await withAgent({}, async (agent) => clockJumps(agent, "a directory"))),
  ];
  if (missingPrograms(CEPH_PROGRAMS).length > 0) return [...figures, unmeasured("S3 from Ceph: absent")];
  const ceph = await startCephServer();
  try {
    const checkpoint = { store: await ceph.newStoreUrl() };
    figures.push(...(await withAgent({ checkpoint }, async (agent) => clockJumps(agent, "S3"))));
    return [...figures, ...(await poorStore(ceph, options))];
  } finally {
    await ceph.stop();
  }
};

/** The agent is not started yet. */
async function withAgent(settings: Settings, work: (agent: Host) => Promise<Figure[]>): Promise<Figure[]> {
  return Fleet.with(usersRegion(0, settings), async (fleet) => work(await fleet.install("iad")));
}

function atMost(name: string, value: number, unit: string, most: number): Figure {
  return figureAlone({ name, unit, values: [value] }, { of: "value", atMost: most });
}

async function greedyQuery(agent: Host): Promise<Figure[]> {
  await agent.start();
  await Promise.all([agent.client.query("SELECT 1"), agent.client.query("SELECT 2")]);
  const before = agent.rssBytes();
  const parts = Array.from({ length: 8 }, (_, i) => `length(group_concat(hex(zeroblob(${70_000 + i}))))`);
  const sql = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) SELECT ${parts.join()} FROM n`;
  const slowest = await slowestAnswerMs(agent.client, async () => {
    const greedy = agent.client.query(sql).catch((thrown: unknown) => asAppError(thrown).code);
    for (let i = 0; i < 20; i++) await agent.client.query("SELECT count(*) FROM machines");
    assert((await greedy) === "sql-memory", "a query of 2 GiB fails for its memory");
  });
  return [
    atMost("a query of 2 GiB fails: slowest /livez", slowest, "ms", 1000),
    atMost("a query of 2 GiB fails: growth of the agent", (agent.rssBytes() - before) / 2 ** 20, "MiB", 32),
  ];
}

async function clockJumps(agent: Host, store: string): Promise<Figure[]> {
  if (!isFakeTimeInstalled()) return [unmeasured("libfaketime: absent")];
  const clock = new WrongClock(agent.dir);
  agent.env = clock.env;
  await agent.start();
  const client = new PatinaClient(agent.plainApi); // The operator's signature would have another time than the agent.
  let offset = 0;
  // The time of the log line shows that the checkpoint was taken under the new clock.
  const nextCheckpoint = async (): Promise<number> =>
    until(
      "a checkpoint is taken",
      async () => {
        await client.transact([["REPLACE INTO machines (id, updated_ms) VALUES ('m', ?)", [Date.now()]]]);
        const isNow = (time: number): boolean => Math.abs(time - Date.now() - offset * HOUR_MS) < HOUR_MS / 2;
        return agent.logged().some(({ msg, time }) => msg === "checkpoint taken" && isNow(time));
      },
      120_000,
    );
  await nextCheckpoint();
  const figures: Figure[] = [];
  for (const hours of ["+8", "+24", "-2"]) {
    const name = `clock ${hours} h, checkpoints in ${store}`;
    const slowest = await slowestAnswerMs(client, async () => {
      offset += Number(hours);
      clock.set(offset * HOUR_MS);
      figures.push(atMost(`${name}: next checkpoint`, (await nextCheckpoint()) / 1000, "s", 30));
    });
    figures.push(atMost(`${name}: slowest /livez`, slowest, "ms", 1000));
  }
  return figures;
}

/** A base or a restore that fails ends the run. */
async function poorStore(ceph: CephServer, { isQuick }: SuiteOptions): Promise<Figure[]> {
  const [mebibytes, downS] = isQuick ? [4, 5] : [100, 60];
  const link = await PoorLink.to(ceph.endpoint);
  const outage = async (): Promise<void> => link.failAfter((mebibytes << 20) / 2, downS * 1000);
  const timed = async (name: string, work: () => Promise<unknown>): Promise<Figure> =>
    figure({ name: `${mebibytes} MiB: ${name}`, unit: "s", values: [await secondsOf(work)] });
  const checkpoint = { store: await ceph.newStoreUrl({ endpoint: link.endpoint }), schedule: "off" };
  return withAgent({ checkpoint }, async (agent) => {
    const base = async (): Promise<unknown> =>
      agent.client.request("/v1/checkpoints", { method: "POST", timeoutMs: 0 });
    await agent.start();
    await fillAtRandom(agent, mebibytes);
    const taken = await timed(`base, the store down for ${downS} s`, async () => Promise.all([outage(), base()]));
    const { digest } = await agent.digest();
    await agent.loseDisk();
    const restored = await timed(`restore, the store down for ${downS} s`, async () => {
      agent.launch();
      await outage();
      await agent.ready();
    });
    assert((await agent.digest()).digest === digest, "the restored agent has the same rows");
    await fillAtRandom(agent, mebibytes);
    link.bitsPerSecond = 4e6;
    return [taken, restored, await timed("base at 4 Mbit/s", base)];
  }).finally(() => link.close());
}

/** Random bytes neither compress nor equal a chunk that is stored already. */
async function fillAtRandom({ client }: Host, mebibytes: number): Promise<void> {
  for (let i = 0; i < mebibytes * 2; i++) {
    await client.transact([["REPLACE INTO machines (id, role) VALUES (?, randomblob(512 * 1024))", [`m-${i}`]]]);
  }
}
