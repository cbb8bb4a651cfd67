/** A second restore commits while the first command is still waiting. */
import { EXIT } from "@patina/base";
import { holdLease } from "@patina/client";
import { API } from "@patina/contract";
import { buildRelease, type Fleet, LAST_RELEASE, needsRelease, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { generationAt } from "../testing/restores.ts";
import { clientAt, putMachines } from "../testing/schedulers.ts";
import { runSuspended, type Step } from "../testing/suspended-command.ts";
import { checkpointOf } from "../testing/undoing.ts";
import { machineIds } from "../testing/workers.ts";

let fleet: Fleet;

describe("a second rollback, while the first command waits for a dead host", () => {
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
   * Overtakes a rollback with these flags, through which the second worker has been down. Returns the second command's
   * plan, and each worker's machine.
   */
  async function overtake(...flags: string[]): Promise<{ plan: string; machines: string[] }> {
    const [first, second, last] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
    for (const host of fleet.workers) {
      const lease = await holdLease(clientAt(host), "mine");
      onTestFinished(() => lease.close());
    }
    await runOnly("dead");
    const rollback = ["region", "rollback", "--region", "iad", "--to", await checkpointOf(fleet)];
    await runOnly("running");
    await putMachines(last, ["bad"]);
    const generation = (await generationAt(first)) + 1;

    let plan = "";
    const rollBackAgain = async (): Promise<void> => {
      const { status, stderr } = await fleet.patina(...rollback, "--reason", "second thoughts");
      expect(status, stderr).toBe(0);
      plan = stderr;
    };
    const { stdout, stderr, status } = await runSuspended(
      fleet,
      [...rollback, ...flags],
      ["storing it", async () => second.kill()],
      [`${last.name} is ready`, rollBackAgain],
    );
    await second.start();

    expect.soft([status, stdout]).toEqual([EXIT.conflict, ""]);
    expect.soft(stderr).toMatch(new RegExp(`overtaken.* generation ${generation + 1} .*second thoughts`));
    await fleet.untilEqual("iad");
    const ids = await machineIds(first);
    expect(ids).not.toContain("bad");
    const machines = fleet.workers.map(({ name }) => ids.flatMap((id) => id.split(`${name}/mine/`)[1] ?? []).join());
    return { plan, machines };
  }

  test("fails the first, and keeps the leased rows of a worker that has missed both", async () => {
    const { plan, machines } = await overtake();
    expect(machines).toEqual(["running", "running", "running"]);
    expect(plan).toContain("2 of iad-3/mine");
    expect(plan).not.toContain("reverts leased rows");
  });

  test("does not bring back the leased rows that the first has reverted", async () => {
    expect((await overtake("--no-keep-leased")).machines).toEqual(["dead", "dead", "dead"]);
  });

  test("keeps the leased rows of a worker of the last release", needsRelease(LAST_RELEASE), async () => {
    await fleet.host("iad-3").downgrade(buildRelease(LAST_RELEASE));
    expect((await overtake()).machines).toEqual(["running", "running", "running"]);
  });
});

describe("a command that is overtaken", () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 1 });
    await checkpointOf(fleet);
  });
  afterAll(async () => fleet.stop());

  async function expectOvertaken(args: string[], ...steps: Step[]): Promise<void> {
    const { status, stderr } = await runSuspended(fleet, args, ...steps);
    expect([status, stderr]).toEqual([EXIT.conflict, expect.stringContaining("was overtaken")]);
  }

  test("before its commit names the other restore, instead of blaming the agents", async () => {
    const rollback = ["region", "rollback", "--region", "iad", "--to", "latest"];
    const overtake = async () => outputOf(fleet.patina(...rollback, "--reason", "quicker"));
    const { status, stderr } = await runSuspended(fleet, rollback, ["Plan:", overtake]);
    expect([status, stderr]).toEqual([EXIT.conflict, expect.stringMatching(/checkpoint-conflict.*\(quicker\)/)]);
  });

  test("while it waits for the routers fails", async () => {
    const router = fleet.host("global-1");
    const restore = ["region", "restore", "--region", "iad", "--from", "latest", "--replace"];
    const overtake = async (): Promise<void> => {
      router.thaw();
      await outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", "latest"));
    };
    // A frozen router holds the command in that step.
    await expectOvertaken(restore, ["storing it", async () => router.freeze()], ["waiting for the routers", overtake]);
  });

  test("while it rebuilds the global index fails", async () => {
    const { id } = await fleet.client("global-1").call(API.createCheckpoint);
    await expectOvertaken(
      ["region", "restore", "--global", "--from", "regions"],
      [
        "telling the agents",
        async () => outputOf(fleet.patina("region", "restore", "--global", "--from", id, "--replace")),
      ],
    );
  });
});
