/** One command tells what has changed, also through outages, a rollback and an upgrade. */
import { API } from "@patina/contract";
import { buildRelease, type Fleet, LAST_RELEASE, needsRelease, outputOf } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { eventsOf } from "../testing/events.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 90_000, interval: 1000 };
const LONG = { timeout: 480_000 };

const shown = (fleet: Fleet) => async (): Promise<string> => (await fleet.patina("timeline")).stdout;

test("it has a deploy, a drain, a worker that flaps and a lost region", LONG, async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 3, fra: 3 });
  onTestFinished(async () => fleet.stop());
  await fleet.machines.spread("web", 4, [fleet.host("iad-1")]);
  await fleet.client("iad-1").call(API.createCheckpoint);
  await outputOf(fleet.patina("workers", "drain", "iad-3", "--reason", "new disk"));
  const events = await eventsOf(fleet, "iad");
  for (const host of fleet.hosts("fra")) host.freeze();
  for (const times of ["", String.raw`2 times in \d+ s; `]) {
    await fleet.host("iad-2").kill();
    await expect.poll(shown(fleet), SOON).toMatch(new RegExp(`down worker iad-2 +no answer; ${times}not back`));
    await fleet.host("iad-2").start();
    await expect.poll(shown(fleet), SOON).toMatch(/return worker iad-2 +after \d+ s/);
  }
  await expect.poll(shown(fleet), SOON).toMatch(/global +down region fra +lost by the routers; not back/);
  expect(await fleet.patina("timeline")).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("missing fra: no answer within") as unknown,
  });
  for (const host of fleet.hosts("fra")) host.thaw();
  await expect.poll(shown(fleet), SOON).toMatch(/return region fra/);
  const all = await outputOf(fleet.patina("timeline"));
  expect(all).toMatch(/drain iad-3 +by operator \(\S+\); new disk\n[^]*iad +change app web +4 started/);
  expect(all.match(/down worker iad/g)).toHaveLength(1);
  expect(await eventsOf(fleet, "iad")).toEqual(events);

  await outputOf(fleet.patina("region", "rollback", "--to", "latest", "--region", "iad"));
  await fleet.host("global-1").kill();
  const { status, stdout, stderr } = await fleet.patina("timeline");
  expect([status, stderr]).toEqual([4, expect.stringContaining("missing global")]);
  expect(stdout).toMatch(/rollback[^]*down worker iad-2/);
});

test(
  "an outage that the last release recorded ends after the upgrade",
  { ...LONG, ...needsRelease(LAST_RELEASE) },
  async () => {
    const fleet = await startQuietFleet({ global: 1, iad: 3 }, {}, { release: buildRelease(LAST_RELEASE) });
    onTestFinished(async () => fleet.stop());
    const victim = fleet.host("iad-3");
    await fleet.host("global-1").upgrade();
    await victim.kill();
    await expect.poll(shown(fleet), SOON).toMatch(/down worker iad-3 .*not back/);
    for (const name of ["iad-1", "iad-2"]) await fleet.host(name).upgrade();
    await victim.start();
    await expect.poll(shown(fleet), SOON).toContain("return worker iad-3");
    expect((await outputOf(fleet.patina("timeline"))).match(/down worker iad-3/g)).toHaveLength(1);
  },
);
