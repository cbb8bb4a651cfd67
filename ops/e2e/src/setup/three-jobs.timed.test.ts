/** Patina's three jobs, each once, on a secured fleet that needs no program but Node. */
import { needsLinux } from "@patina/base/testing";
import { FLAWLESS, Fleet, Observer, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";

/** Elsewhere, dev-fleet.slow.test.ts does the three jobs. The hooks do not run if all tests are skipped. */
const LINUX = needsLinux("loopback addresses beside 127.0.0.1");

let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 2, fra: 1 }, machines: 6, spawnSetup: true });
});
afterAll(async () => fleet.stop());

const patina = async (...args: string[]): Promise<string> => outputOf(fleet.patina(...args));

test("a region is operated: a write reaches an agent that was down, and no other region", LINUX, async () => {
  await fleet.host("iad-2").stop();
  await fleet.machines.start([{ app: "shop", id: "shop-1", worker: fleet.host("iad-1") }]);
  await fleet.host("iad-2").start();
  await patina("verify", "--all", "--within", "30");
  const select = "SELECT id FROM machines WHERE app = 'shop'";
  expect(await patina("query", "--region", "iad", select)).toContain("shop-1");
  expect(await patina("query", "--region", "fra", select)).not.toContain("shop-1");
});

test("an app is resolved at every interface of every host, while it moves to another region", LINUX, async () => {
  const before = await fleet.machines.spread("api", 2, fleet.hosts("iad"));
  const observer = await Observer.start(fleet, { apps: ["api"], lagMs: 5000 });
  await fleet.machines.spread("api", 1, fleet.hosts("fra"));
  await observer.untilRight();
  await fleet.machines.stop(before);
  await observer.untilRight();
  expect(await observer.stop()).toEqual(FLAWLESS);
});

test("a region that has lost its disks is restored from its checkpoint", LINUX, async () => {
  await fleet.untilEqual("iad");
  const { digest } = await fleet.host("iad-1").digest();
  await patina("checkpoint", "create", "--region", "iad");
  await fleet.loseDisks("iad");
  expect(await patina("region", "restore", "--region", "iad", "--from", "latest")).toContain("generation 2");
  await fleet.startAgents("iad");
  await patina("verify", "--all", "--within", "30");
  expect((await fleet.host("iad-2").digest()).digest).toBe(digest);
  expect(await (await Observer.start(fleet)).stop()).toEqual(FLAWLESS);
});
