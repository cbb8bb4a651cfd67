/** Today's agents recover from the states that faults, and bugs of earlier releases, have left in recorded fleets. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { needsRecordings, outputOf, runPatina, succeeds, until } from "@patina/testkit";
import { describe, expect, test, vi } from "vitest";
import { aheadMsAt, applyRemedy, expectHealed } from "../testing/future-stamps.ts";
import { isAccepted } from "../testing/listeners.ts";
import { expectRows, put } from "../testing/replicas.ts";
import { expectFinding, generationAt, salvageAt } from "../testing/restores.ts";
import { directoryOf, expectRestoredRows, failure, moveStore, storeAt, storeUrl, takeBase } from "../testing/stores.ts";
import { machineIds, SOON } from "../testing/workers.ts";
import type { Facts } from "./facts.ts";
import { resumed } from "./resumed.ts";

const IAD = ["--region", "iad"];

describe("0.2.0", needsRecordings(), () => {
  // With its clock ahead, iad-2 wrote `contested`, and then `held-back`. Afterwards, iad-1 wrote and deleted `contested`.
  test.each(["hours", "year"])("a region recovers from stamps of the future: %s ahead", async (span) => {
    const settings = () => ({ machine_owners: undefined });
    const { fleet } = resumed(`84c443d-${span}-ahead`, { settings });
    const [sound, ahead] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await Promise.all([fleet.host("global-1").start(), sound.start()]);
    const newcomer = await fleet.install("iad");
    newcomer.launch();
    await expectFinding(newcomer, "rows that the cluster may be missing were saved");
    expect(await aheadMsAt(fleet, newcomer)).toBeLessThan(1000);
    expect(salvageAt(newcomer)).toContain("held-back");
    // The command finds the newcomer by its name, which may not have reached the other agent yet.
    const dismiss = ["salvage", "dismiss", ...IAD, "--agent", newcomer.name];
    await until("the rows are dismissed", async () => succeeds(outputOf(fleet.patina(...dismiss))), SOON.timeout);

    ahead.launch();
    await applyRemedy(fleet, ahead);
    await expectHealed(fleet, ahead);
    expect(await machineIds(sound)).toEqual(["held-back", ...fleet.machines.running().map(({ id }) => id)].sort());
  });

  test("a restore merges the checkpoints that two partitioned hosts took", async () => {
    const { fleet } = resumed("84c443d-branches");
    await fleet.loseDisks("iad");
    await fleet.startAgents();
    await expectRows(fleet, ["common", "only-iad-1", "only-iad-2"]);
  });

  // The operator has changed the hosts' settings, and the fleet directory knows neither the store nor its key.
  test("a store that was encrypted by hand moves", async () => {
    const { fleet, facts } = resumed<Pick<Facts, "checkpoint">>("84c443d-encrypted");
    const [sealed, next, key] = [storeUrl(fleet, "sealed"), storeUrl(fleet, "next"), join(fleet.dir, "key.json")];
    await fleet.startAgents();
    await until("the key has more records", () => readdirSync(join(fleet.dir, "sealed/sealing")).length > 1);
    await takeBase(fleet.host("iad-2"));
    expect(await moveStore(fleet, next)).toSatisfy(failure(`uses ${sealed}, but the fleet's directory says`));
    await outputOf(fleet.patina("fleet", "init", ...IAD, "--checkpoints", sealed, "--checkpoint-key", key));
    await fleet.deliver(await outputOf(moveStore(fleet, next, "--encrypt")));

    expect(await runPatina(["checkpoint", "list", next, "--key-file", key])).toMatchObject({ status: 38 });
    await outputOf(fleet.patina("checkpoint", "verify", facts.checkpoint));
    const restore = ["region", "restore", ...IAD, "--from", "latest", "--replace"];
    await outputOf(fleet.patina(...restore, "--fleet", directoryOf(fleet)));
    await expectRestoredRows(fleet, ["a"]);
  });

  test("a token that is extended outlasts one that is not", async () => {
    const { fleet, facts } = resumed<Required<Facts>>("84c443d");
    const { kept, lost } = facts.tokens;
    await fleet.startAgents();
    await outputOf(fleet.patina("token", "extend", kept, "--expires", "365d", ...IAD));
    await fleet.untilEqual("iad", SOON.timeout);
    await fleet.skip({ hours: 100 * 24 });
    for (const host of fleet.hosts("iad")) {
      const answers = async (): Promise<boolean[]> => Promise.all([kept, lost].map(async (it) => isAccepted(host, it)));
      await expect.poll(answers, SOON).toEqual([true, false]);
    }
  });
});

describe("0.4.0", needsRecordings(), () => {
  // Its command rebuilt the index without the table `domains`, and its router then refused to start.
  test("a rebuilt index without a table's rows opens, and they return", async () => {
    const { fleet, facts } = resumed<Pick<Facts, "checkpoint">>("00e4f0f2-emptied-table");
    const router = fleet.host("global-1");
    const domains = async (): Promise<unknown> => (await router.client.query("SELECT name FROM domains")).rows;
    await fleet.startAgents();
    expect(await domains()).toEqual([]);
    await expectFinding(router, "lack domains");
    await outputOf(fleet.patina("region", "restore", "--global", "--from", facts.checkpoint, "--replace"));
    expect(await domains()).toEqual([["a"]]);
  });

  test("the keys of a fleet with an unnamed router are rotated", async () => {
    const { fleet } = resumed("00e4f0f2");
    await fleet.startAgents();
    for (const round of [1, 2, 3]) {
      const rotate = async () => fleet.provision("rotate", "--global", "--out", join(fleet.dir, "bundles"));
      // A round is refused until the agents have loaded the files of the round before.
      const { stdout, stderr } = await vi.waitUntil(async () => rotate().then((it) => it.status === 0 && it), SOON);
      expect(stderr).toContain(`Round ${round} of 3`);
      await fleet.deliver(stdout);
    }
    await outputOf(fleet.patina("verify", "--all", "--within", "60"));
  });
});

describe("0.5.0", needsRecordings(), () => {
  test("a region leaves the fleet's encrypted store, and is restored from its old checkpoint", async () => {
    const { fleet, facts } = resumed<Facts>("6f3983d82");
    const [first, own] = [fleet.host("iad-1"), storeUrl(fleet, "own")];
    await fleet.startAgents();
    const ids = await machineIds(first);
    await outputOf(moveStore(fleet, own, ...IAD));
    expect([await storeAt(first), await storeAt(fleet.host("fra-1"))]).toEqual([own, fleet.checkpoints]);
    await put(first, ["late"]);
    await outputOf(fleet.patina("region", "restore", ...IAD, "--from", facts.checkpoint, "--replace"));
    await expectRestoredRows(fleet, ids);
  });
});

describe("0.7.0", needsRecordings(), () => {
  // A rollback reverted `bad` while iad-3 was down. That agent then had no store, and acknowledged `late`.
  test.each(["left-behind", "late-salvage"])("a row that was acknowledged too late returns: %s", async (state) => {
    const { fleet } = resumed(`e1dc80935-${state}`);
    const behind = fleet.host("iad-3");
    behind.configure({ "checkpoint.key_file": undefined });
    await Promise.all(fleet.peersOf(behind).map(async (host) => host.start()));
    behind.launch();
    await behind.ready(1);
    await expectFinding(behind, "salvaged-rows");
    const salvage = async (action: string) => fleet.patina("salvage", action, "--rollback", "2", ...IAD);
    expect((await salvage("dismiss")).stderr).toContain("Not dismissed: iad-3 acknowledged");
    expect((await salvage("replay")).stdout).toContain("1 salvaged row, 1 of them changed");
    await expectRestoredRows(fleet, ["late"]);
  });

  // One worker was down through two rollbacks with --keep-leased. The others were killed during the second.
  test("an interrupted rollback ends, and keeps every worker's leased row", async () => {
    const { fleet } = resumed("e1dc80935-overtaken");
    for (const host of fleet.workers) host.launch();
    for (const host of fleet.workers) await expect.poll(async () => generationAt(host), SOON).toBe(3);
    await expectRestoredRows(fleet, ["iad-1/mine/running", "iad-2/mine/running", "iad-3/mine/running"]);
  });
});
