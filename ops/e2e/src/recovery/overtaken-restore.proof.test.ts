/** A second restore commits while the first command is still waiting. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { EXIT } from "@patina/base";
import { holdLease } from "@patina/client";
import { API } from "@patina/contract";
import {
  buildRelease,
  type Fleet,
  type Host,
  LAST_RELEASE,
  needsRelease,
  outputOf,
  PATINA,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { generationAt, workerInTurn } from "../testing/restores.ts";
import { clientAt, putMachines } from "../testing/schedulers.ts";
import { checkpointOf } from "../testing/undoing.ts";
import { machineIds } from "../testing/workers.ts";

const PATIENT = { timeout: 120_000 };

let fleet: Fleet;

describe("a second rollback during the turns", () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ iad: 3 });
  });
  afterAll(async () => fleet.stop());

  /** Replaces each worker's only leased machine. The leases' holders never repair a row. */
  async function runOnly(name: string): Promise<void> {
    for (const host of fleet.workers) {
      await host.client.transact([`DELETE FROM machines WHERE id GLOB '${host.name}/mine/*'`]);
      await putMachines(host, [`${host.name}/mine/${name}`]);
    }
  }

  /**
   * Overtakes a rollback with these flags while the first worker has switched, the second is down in its turn, and the
   * last is waiting. Returns the second command's plan, and each worker's machine in the order of the turns.
   */
  async function overtake(...flags: string[]): Promise<{ plan: string; machines: string[]; last: Host }> {
    const line = [await workerInTurn(fleet, 0), await workerInTurn(fleet, 1), await workerInTurn(fleet, 2)] as const;
    const [first, second, last] = line;
    for (const host of line) {
      const lease = await holdLease(clientAt(host), "mine");
      onTestFinished(() => lease.close());
    }
    await runOnly("dead");
    const rollback = ["region", "rollback", "--region", "iad", "--to", await checkpointOf(fleet)];
    await runOnly("running");
    await putMachines(last, ["bad"]);
    const generation = (await generationAt(first)) + 1;

    const overtaken = fleet.patina(...rollback, ...flags);
    await expect.poll(async () => (await last.client.call(API.getReadiness)).restore, PATIENT).toBe("waiting");
    await second.kill();
    await expect.poll(async () => generationAt(first), PATIENT).toBe(generation);
    const { status, stderr: plan } = await fleet.patina(...rollback, "--keep-leased", "--reason", "second thoughts");
    expect(status, plan).toBe(0);
    await second.start();

    const { stdout, stderr, status: firstStatus } = await overtaken;
    expect.soft([firstStatus, stdout]).toEqual([EXIT.conflict, ""]);
    expect.soft(stderr).toMatch(new RegExp(`overtaken.* generation ${generation + 1} .*second thoughts`));
    await fleet.untilEqual("iad");
    const ids = await machineIds(first);
    expect(ids).not.toContain("bad");
    const machines = line.map(({ name }) => ids.flatMap((id) => id.split(`${name}/mine/`)[1] ?? []).join());
    return { plan, machines, last };
  }

  test("fails the first, and keeps the leased rows of a switched, a restarting and a waiting worker", async () => {
    const { plan, machines, last } = await overtake("--keep-leased");
    expect(machines).toEqual(["running", "running", "running"]);
    expect(plan).toContain(`2 of ${last.name}/mine`);
    expect(plan).not.toContain("reverts leased rows");
  });

  test("keeps the leased rows that the first has yet to revert, and says which those are", async () => {
    const { plan, machines, last } = await overtake();
    expect(machines).toEqual(["dead", "dead", "running"]);
    expect(plan).toMatch(new RegExp(`previous restore reverts leased rows.*: ${last.name}`));
  });

  test("keeps the leased rows of a waiting worker of the last release", needsRelease(LAST_RELEASE), async () => {
    await (await workerInTurn(fleet, 2)).downgrade(buildRelease(LAST_RELEASE));
    expect((await overtake("--keep-leased")).machines).toEqual(["running", "running", "running"]);
  });
});

describe("a command that is overtaken", () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 1 });
    await checkpointOf(fleet);
  });
  afterAll(async () => fleet.stop());

  /** Suspends the command once it announces this step, and lets it continue after `meanwhile`. */
  async function expectOvertaken(args: string[], step: string, meanwhile: () => Promise<unknown>): Promise<void> {
    const child = spawn(process.execPath, [PATINA, ...args], { env: { ...process.env, ...fleet.env } });
    onTestFinished(() => void child.kill("SIGKILL"));
    const closed = once(child, "close");
    let said = "";
    await new Promise((resolve) => {
      child.once("close", resolve).stderr.on("data", (text) => {
        const wasSuspended = said.includes(step);
        said += String(text);
        if (!wasSuspended && said.includes(step)) resolve(child.kill("SIGSTOP"));
      });
    });
    await meanwhile();
    child.kill("SIGCONT");
    expect([(await closed)[0], said]).toEqual([EXIT.conflict, expect.stringContaining("was overtaken")]);
  }

  test("while it waits for the routers fails", async () => {
    const router = fleet.host("global-1");
    const restore = ["region", "restore", "--region", "iad", "--from", "latest", "--replace"];
    // A frozen router holds the command in that step.
    const hasExited = (): boolean => fleet.host("iad-1").log().includes("has ended");
    const freezing = until("the worker has exited", hasExited, PATIENT.timeout).then(() => router.freeze());
    await expectOvertaken(restore, "waiting for the routers", async () => {
      await freezing;
      router.thaw();
      await outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", "latest"));
    });
  });

  test("while it rebuilds the global index fails", async () => {
    const { id } = await fleet.client("global-1").call(API.createCheckpoint);
    await expectOvertaken(["region", "restore", "--global", "--from", "regions"], "telling the agents", async () =>
      outputOf(fleet.patina("region", "restore", "--global", "--from", id, "--replace")),
    );
  });
});
