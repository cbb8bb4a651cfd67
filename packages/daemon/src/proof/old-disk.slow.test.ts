/** An agent starts with an old copy of its disk: no acknowledged write is lost, and all copies stay equal. */
import { defaultAgentConfig } from "@patina/replication";
import { must } from "@patina/base";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { expectEverywhere, QUICK_ROUNDS, Region, write } from "../testing/region.ts";

const VICTIM = 2;
const twenty = Array.from({ length: 20 }, (_, n) => `at once ${n}`);
let region: Region;

/** Copies the disk, makes one more write that all members receive, and puts the copy back. */
beforeEach(async () => {
  region = await Region.of(3);
  const [first] = await Promise.all([0, 1, VICTIM].map(async (node) => region.start(node)));
  await write(must(first, "an agent"), ["before"]);
  await expectEverywhere(region, ["before"]);
  await region.stop(VICTIM);
  region.copyDisk(VICTIM);
  await write(await region.start(VICTIM), ["after the copy"]);
  await expectEverywhere(region, ["after the copy", "before"]);
  await region.stop(VICTIM);
  region.putDiskBack(VICTIM);
});
afterEach(async () => region.close());

test.each(["run on", "restart, and come later"])(
  "an agent whose disk was put back takes writes at once, and the region stays equal, while the others %s",
  async (how) => {
    if (how !== "run on") await Promise.all([region.stop(0), region.stop(1)]);
    const victim = await region.start(VICTIM);
    const written = Promise.all(twenty.map(async (id) => write(victim, [id])));
    if (how !== "run on") await Promise.all([region.start(0), region.start(1)]);
    await written;
    await expectEverywhere(region, ["before", "after the copy", ...twenty]);
    expect(victim.events.map(({ kind }) => kind)).toContain("renewed");
  },
);

test("an agent on an old disk without peers accepts writes after a while, reports it, and loses none of them", async () => {
  await Promise.all([region.stop(0), region.stop(1)]);
  const victim = await region.start(VICTIM, { ...defaultAgentConfig, aloneAfterMs: 500, gossip: QUICK_ROUNDS });
  await Promise.all(twenty.map(async (id) => write(victim, [id])));
  expect(victim.driver.agent.isDiskUnconfirmed).toBe(true);
  await Promise.all([region.start(0), region.start(1)]);
  await expectEverywhere(region, ["before", "after the copy", ...twenty]);
  // The next comparison with a peer confirms the database.
  await vi.waitFor(() => expect(victim.driver.agent.isDiskUnconfirmed).toBe(false), { timeout: 30_000 });
});
