/** A new host learns its region's generation from a running member, so autoscaling does not depend on the store. */
import { buildRelease, type Fleet, type Host, LAST_RELEASE, needsRelease, outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { checkpointAt, expectRows, generationAt } from "../testing/restores.ts";
import { withStoreDown } from "../testing/store-outage.ts";

const WITHIN_MS = 60_000;

async function start(release?: string): Promise<{ fleet: Fleet; first: Host }> {
  const fleet = await startQuietFleet({ iad: 1 }, {}, release === undefined ? {} : { release });
  onTestFinished(async () => fleet.stop());
  const first = fleet.host("iad-1");
  await fleet.machines.spread("web", 3, [first]);
  await checkpointAt(first);
  return { fleet, first };
}

const rollBack = async (fleet: Fleet): Promise<string> =>
  outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", "latest", "--reason", "test"));

async function expectJoinsInSecondGeneration(store: "fails" | "hangs", release?: string): Promise<void> {
  const { fleet } = await start(release);
  await rollBack(fleet);
  const newcomer = await fleet.add("iad", { settings: await withStoreDown(store) });
  expect(newcomer.log()).toContain("starts empty in generation 2");
  await expectRows(fleet, "iad");
}

test("a new host joins a region that was rolled back, while the store hangs", async () =>
  expectJoinsInSecondGeneration("hangs"));

test("a new host learns the generation from an agent of the last release", needsRelease(LAST_RELEASE), async () =>
  expectJoinsInSecondGeneration("fails", buildRelease(LAST_RELEASE)),
);

test("a new host waits for a seed, and leaves the ended generation of one that missed a rollback", async () => {
  const { fleet, first } = await start();
  const down = await withStoreDown();
  const newcomer = await fleet.install("iad", { settings: down });
  await outputOf(fleet.patina("members")); // The operator has seen this fleet.
  await first.stop();
  await outputOf(fleet.patina("region", "restore", "--region", "iad", "--from", "latest"));
  newcomer.launch();
  await until("it waits", () => newcomer.log().includes("No seed has told this node"), WITHIN_MS);

  first.configure(down);
  await first.start();
  await until("it has joined", async () => (await newcomer.readiness()).ready, WITHIN_MS);
  expect(await generationAt(newcomer)).toBe(1);

  await newcomer.restart({ "checkpoint.store": fleet.checkpoints });
  expect(await generationAt(newcomer)).toBe(2);
});
