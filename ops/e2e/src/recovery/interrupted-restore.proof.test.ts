/** A restore needs no quick operator, and survives the death of its command or of any agent. */
import { mkdirSync, readdirSync, readFileSync, watch } from "node:fs";
import { spawn } from "node:child_process";
import { on, once } from "node:events";
import { join } from "node:path";
import { must } from "@patina/base";
import { Fleet, type Host, Observer, outputOf, PATINA, runPatina, succeeds, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { expectRows, generationAt, untilCheckpointed } from "../testing/restores.ts";
import { renewLease } from "../testing/schedulers.ts";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 3 } });
});
afterAll(async () => fleet.stop());

const RESTORE = ["region", "restore", "--region", "iad", "--from", "latest", "--replace"];

/** Sends SIGKILL as soon as the command announces this step. */
async function killAt(step: string, env: NodeJS.ProcessEnv, args = RESTORE): Promise<void> {
  const child = spawn(process.execPath, [PATINA, ...args], { env: { ...process.env, ...env } });
  let said = "";
  child.stderr.on("data", (text) => (said += String(text)).includes(step) && child.kill("SIGKILL"));
  const [, signal] = (await once(child, "exit")) as [unknown, string | null];
  expect(signal, said).toBe("SIGKILL");
}

test("a restore that is killed at each step is finished by the same command, in one generation", async () => {
  const first = fleet.host("iad-1");
  await untilCheckpointed(first);
  const env = { ...fleet.env, TMPDIR: join(fleet.dir, "tmp") };
  mkdirSync(env.TMPDIR);
  for (const step of ["asking the agents", "building and checking", "iad prepare"]) await killAt(step, env);
  expect(await generationAt(first)).toBe(1);
  await expectRows(fleet, "iad");
  for (const step of [
    "storing it",
    "are preparing the new database",
    "opening generation",
    "telling the agents",
    "is ready",
    "waiting for the routers",
  ])
    await killAt(step, env);
  await fleet.machines.spread("web", 2, fleet.workers); // A second restore would take these back.
  expect(await outputOf(runPatina(RESTORE, env))).toContain("already in generation 2");
  await expectRows(fleet, "iad");
  expect(readdirSync(env.TMPDIR).filter((name) => name.startsWith("patina-restore"))).toEqual([]);
});

const LEASE = "scheduler";
const LEASED_APP = "leased";
const RENEW_EVERY_MS = 2000;
const SETTLED_WITHIN_MS = 180_000;
const AWAITS_TURN = "awaits its turn";

interface Rollback {
  readonly args: string[];
  readonly generation: number;
  readonly sinceMs: number;
}

async function replaceLeasedMachines(generation: number): Promise<void> {
  await fleet.machines.stop(fleet.machines.running(LEASED_APP));
  await fleet.machines.start(
    fleet.workers.map((worker) => ({ app: LEASED_APP, worker, id: `${worker.name}/${LEASE}/${generation}` })),
  );
}

/** After a checkpoint, every worker writes leased rows that the rollback must keep, and another that it must revert. */
async function prepareRollback(): Promise<Rollback> {
  const first = fleet.host("iad-1");
  await fleet.untilEqual("iad");
  const { id } = await first.client.request<{ id: string }>("/v1/checkpoints", { method: "POST" });
  const generation = (await generationAt(first)) + 1;
  await replaceLeasedMachines(generation);
  fleet.machines.die(await fleet.machines.spread("reverted", fleet.workers.length, fleet.workers));
  const args = ["region", "rollback", "--region", "iad", "--to", id, "--yes"];
  return { args, generation, sinceMs: fleet.nowMs() };
}

async function untilStage(host: Host, generation: number, stage: "settling" | undefined): Promise<void> {
  const isThere = async (): Promise<boolean> => {
    if ((await generationAt(host)) !== generation) return false;
    return (await host.client.request<{ restore?: string }>("/readyz")).restore === stage;
  };
  const what = `${host.name} is ${stage ?? "settled"} in generation ${generation}`;
  await until(what, async () => isThere().catch(() => false), SETTLED_WITHIN_MS);
}

async function expectRolledBack({ generation }: Rollback): Promise<void> {
  for (const worker of fleet.workers) await untilStage(worker, generation, undefined);
  await expectRows(fleet, "iad");
  for (const { name, nodeDir } of fleet.workers) {
    const saved = readFileSync(`${nodeDir}.replaced-by-generation-${generation}/salvage.ndjson`, "utf8");
    const reverted = fleet.machines.lives("reverted").findLast(({ machine }) => machine.worker.name === name);
    expect(saved, name).toContain(must(reverted, "a reverted machine").machine.id);
  }
}

/** Watches the log, because some steps are over sooner than a poll would notice them. */
async function untilLogged(host: Host, words: string, { sinceMs }: Rollback): Promise<void> {
  const watcher = watch(join(host.dir, "agent.log"));
  const changes = on(watcher, "change", { signal: AbortSignal.timeout(SETTLED_WITHIN_MS) });
  try {
    while (!host.logged(sinceMs).some(({ msg }) => msg.includes(words))) await changes.next();
  } finally {
    watcher.close();
  }
}

/** Returns the agent with this turn, counted from 1, as soon as it begins its download. */
async function agentWithTurn(turn: number, rollback: Rollback): Promise<Host> {
  return Promise.any(
    fleet.workers.map(async (host) => {
      await untilLogged(host, AWAITS_TURN, rollback);
      const line = host.logged(rollback.sinceMs).find(({ msg }) => msg.includes(AWAITS_TURN));
      expect(line?.["ahead"]).toHaveLength(turn - 1);
      return host;
    }),
  );
}

/** Each waits until the agent has reached the step. */
const AGENT_STEPS: Readonly<Record<string, (host: Host, rollback: Rollback) => Promise<unknown>>> = {
  downloading: async (host, rollback) => untilLogged(host, AWAITS_TURN, rollback),
  waiting: async (_, rollback) =>
    untilLogged(await agentWithTurn(1, rollback), "a generation that has ended", rollback),
  rebuilding: async (host, rollback) => untilLogged(host, "a generation that has ended", rollback),
  "carrying rows over": async (host, rollback) =>
    untilLogged(host, "saved the rows that the checkpoint lacks", rollback),
  "beginning to settle": async (host, rollback) => untilLogged(host, "listening", rollback),
  settling: async (host, { generation }) => untilStage(host, generation, "settling"),
};
/** The first agent never waits. The last may settle too quickly for a poll to see, because its peers are ready. */
const TURNS_BY_STEP: Readonly<Record<string, number[]>> = {
  waiting: [2, 3],
  "beginning to settle": [3],
  settling: [1, 2],
};
const AGENT_KILLS = Object.entries(AGENT_STEPS).flatMap(([step, reach]) =>
  (TURNS_BY_STEP[step] ?? [1, 2, 3]).map((turn) => [turn, step, reach] as const),
);

describe("a rollback in turns ends in one generation with the right rows", () => {
  // The leases' holder never repairs a row, so only the rollback can keep them.
  beforeAll(async () => {
    const renew = async (): Promise<unknown> => Promise.all(fleet.workers.map(async (it) => renewLease(it, LEASE)));
    await renew();
    const timer = setInterval(() => void succeeds(renew()), RENEW_EVERY_MS);
    await replaceLeasedMachines(0);
    return async () => {
      clearInterval(timer);
      await fleet.machines.stop(fleet.machines.running(LEASED_APP));
    };
  });

  test.each(["telling the agents", "is ready"])("if the command dies once it says: %s", async (step) => {
    const rollback = await prepareRollback();
    await killAt(step, fleet.env, rollback.args);
    await expectRolledBack(rollback);
    expect(await outputOf(fleet.patina(...rollback.args))).toContain(`already in generation ${rollback.generation}`);
  });

  test.each(AGENT_KILLS)("if agent %i crashes while %s", async (turn, _, reach) => {
    const rollback = await prepareRollback();
    const command = fleet.patina(...rollback.args);
    const victim = await agentWithTurn(turn, rollback);
    await reach(victim, rollback);
    expect(victim.isRunning).toBe(true);
    await victim.crash();
    await outputOf(command);
    await expectRolledBack(rollback);
  });

  test("if the first agent stays down until the others have finished", async () => {
    const rollback = await prepareRollback();
    const command = fleet.patina(...rollback.args);
    const victim = await agentWithTurn(1, rollback);
    await victim.kill();
    for (const peer of fleet.peersOf(victim)) await untilStage(peer, rollback.generation, undefined);
    expect(await command).toMatchObject({
      status: 4,
      stderr: expect.stringContaining(`${victim.name} does not respond`),
    });
    await victim.start();
    await outputOf(fleet.patina(...rollback.args));
    await expectRolledBack(rollback);
  });
});

// An S3 server keeps the real time, so only a store in a directory can grow old.
test.each([{ seconds: 60 }, { hours: 7 * 24 }])(
  "hosts that boot on empty disks after %o have all rows",
  async (later) => {
    await fleet.machines.spread("web", 4, fleet.workers);
    await fleet.machines.stop(fleet.machines.running().slice(0, 2));
    await fleet.untilEqual("iad");
    await untilCheckpointed(fleet.host("iad-1"));
    await fleet.loseDisks("iad");
    await fleet.skip(later);
    await fleet.startAgents("iad");
    await expectRows(fleet, "iad");
    expect(await (await Observer.start(fleet)).stop()).toMatchObject({ dead: 0, missing: 0 });
  },
);
