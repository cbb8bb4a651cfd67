/** A restore needs no quick operator, and survives the death of its command or of any agent. */
import { existsSync, mkdirSync, readdirSync, readFileSync, watch } from "node:fs";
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
    const file = `${nodeDir}.replaced-by-generation-${generation}/salvage.ndjson`;
    await until(`${name} has saved its rows`, async () => existsSync(file), SETTLED_WITHIN_MS);
    const saved = readFileSync(file, "utf8");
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

/** The words that an agent logs at each step. */
const AGENT_STEPS = {
  "its stage is ready": "this node starts from a checkpoint",
  "it closes its database": "the next stage of a restore",
  "it opens the new one": "the old data directory was moved",
  "it saves the reverted rows": "has switched to the restored data",
};

describe("a rollback ends in one generation with the right rows", () => {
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

  test.each(Object.entries(AGENT_STEPS))("if an agent crashes when %s", async (_, words) => {
    const rollback = await prepareRollback();
    const command = fleet.patina(...rollback.args);
    const victim = fleet.host("iad-2");
    await untilLogged(victim, words, rollback);
    expect(victim.isRunning).toBe(true);
    await victim.crash();
    await outputOf(command);
    await expectRolledBack(rollback);
  });

  test("if an agent stays down until the others have finished", async () => {
    const rollback = await prepareRollback();
    const command = fleet.patina(...rollback.args);
    const victim = fleet.host("iad-1");
    await untilLogged(victim, AGENT_STEPS["it closes its database"], rollback);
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
