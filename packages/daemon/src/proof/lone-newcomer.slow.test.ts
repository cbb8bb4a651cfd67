/** Real agents that are alone: a region of one forgets deletions, and a newcomer that has not reached its region does not. */
import { type AgentConfig, defaultAgentConfig } from "@patina/replication";
import { expect, onTestFinished, test, vi } from "vitest";
import { expectEverywhere, type Member, QUICK_ROUNDS, Region, write } from "../testing/region.ts";

const FORGETFUL: AgentConfig = {
  ...defaultAgentConfig,
  gossip: QUICK_ROUNDS,
  aloneAfterMs: 300,
  syncEveryMs: 1,
  tombstoneTtlMs: 1,
  tombstoneTtlMinMs: 1,
};
/** Twice as many as a member needs to find that all copies hold a version. */
const ROUNDS = 6;

async function regionOf(members: number): Promise<Region> {
  const region = await Region.of(members, FORGETFUL);
  onTestFinished(async () => region.close());
  return region;
}

async function writeAndDelete(member: Member): Promise<void> {
  await write(member, ["gone"]);
  await write(member, ["gone"], true);
}

async function giveChanceToForget({ driver, database }: Member): Promise<void> {
  let rounds = 0;
  driver.observeSteps((input) => (rounds += Number(input.kind === "wake" && input.timer.kind === "sync")));
  await vi.waitUntil(() => rounds >= ROUNDS, 30_000);
  await vi.waitUntil(() => !database.maintain(1000), 30_000);
}

async function untilCurrent({ driver }: Member): Promise<void> {
  await vi.waitUntil(() => driver.replica.may("serve"), 30_000);
}

async function untilForgotten({ database }: Member): Promise<void> {
  await vi.waitUntil(() => database.deletions.latestPurgedVersions().size > 0, 30_000);
}

test("a newcomer with a wrong seed keeps its deletions over a restart, and forgets them once it has joined", async () => {
  const region = await regionOf(4);
  const seeds = [region.addressOf(0)];
  const first = await region.start(0, FORGETFUL, seeds);
  await region.start(1, FORGETFUL, seeds);
  await write(first, ["kept"]);
  await expectEverywhere(region, ["kept"]);
  for (let run = 0; run < 2; run++) {
    const alone = await region.start(2, FORGETFUL, [region.addressOf(3)]);
    await writeAndDelete(alone);
    await giveChanceToForget(alone);
    expect(alone.database.deletions.latestPurgedVersions().size).toBe(0);
    await region.stop(2);
  }
  const joined = await region.start(2, FORGETFUL, seeds);
  await expectEverywhere(region, ["kept"]);
  await untilForgotten(joined);
});

test.each(["127.0.0.1", "localhost"])(
  "a region of one whose seed is itself, as %s, forgets deletions",
  async (host) => {
    const region = await regionOf(1);
    const only = await region.start(0, FORGETFUL, [region.addressOf(0).replace("127.0.0.1", host)]);
    await writeAndDelete(only);
    await expect(untilForgotten(only)).resolves.toBeUndefined();
  },
);

test("the last member of a region forgets deletions, though its seeds are gone", async () => {
  const region = await regionOf(2);
  const [first, second] = [await region.start(0), await region.start(1)];
  await write(second, ["kept"]);
  await expectEverywhere(region, ["kept"]);
  await untilCurrent(first); // Until then it is a newcomer, which forgets nothing.
  await region.stop(1);
  const rows = first.driver.members().flatMap(({ nodeId }) => first.database.members.eviction(nodeId) ?? []);
  expect(await first.driver.write({ kind: "rows", rows })).toMatchObject({ ok: true });
  await region.stop(0);
  const last = await region.start(0);
  await writeAndDelete(last);
  await untilForgotten(last);
});

test("a newcomer is not current until it has reached its region, whatever it has written, and may be alone afterwards", async () => {
  const region = await regionOf(2);
  const seeds = [region.addressOf(0)];
  for (const id of ["a", "b"]) {
    const alone = await region.start(1, FORGETFUL, seeds);
    let hasWaited = false;
    alone.driver.observeSteps((input) => (hasWaited ||= input.kind === "wake" && input.timer.kind === "alone"));
    await write(alone, [id]);
    await vi.waitUntil(() => hasWaited, 30_000);
    expect(alone.driver.replica.may("serve")).toBe(false);
    await region.stop(1);
  }
  await region.start(0, FORGETFUL, seeds);
  await untilCurrent(await region.start(1, FORGETFUL, seeds));
  await expectEverywhere(region, ["a", "b"]);
  await region.stop(0);
  await region.stop(1);
  await untilCurrent(await region.start(1, FORGETFUL, seeds));
});

test.each(["127.0.0.1", "localhost"])(
  "an agent that is among its seeds, as %s, founds a region with the other seed, and not alone",
  async (host) => {
    const region = await regionOf(2);
    const seeds = [region.addressOf(0).replace("127.0.0.1", host), region.addressOf(1)];
    const first = await region.start(0, FORGETFUL, seeds);
    let waits = 0;
    first.driver.observeSteps((input) => (waits += Number(input.kind === "wake" && input.timer.kind === "alone")));
    const patience = { timeout: 30_000, message: "the second check for peers" };
    await expect.poll(() => waits >= 2 || first.driver.replica.may("serve"), patience).toBe(true);
    expect(first.driver.replica.may("serve")).toBe(false);
    await untilCurrent(await region.start(1, FORGETFUL, seeds));
    await untilCurrent(first);
  },
);
