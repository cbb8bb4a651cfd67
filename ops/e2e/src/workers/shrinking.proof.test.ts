/** A region of ten workers shrinks to two, and one of these dies. Then it removes the workers that stay away, until one is left. */
import { Fleet, Observer, outputOf, seconds, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { expectPassing, outOf, SOON } from "../testing/workers.ts";

const GONE_WITHIN_MS = 15_000;

test("the machines of a dead worker leave all lists, and no restart brings any back", async () => {
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 10 }, machines: 10 });
  onTestFinished(async () => fleet.stop());
  const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
  const leaving = fleet.hosts("iad").slice(2);
  // Hosts drain themselves and shut down, as their units make them. Nobody evicts them.
  for (const host of leaving) {
    await host.client.request("/v1/host/drain?wait_ms=20000", { method: "POST", timeoutMs: 30_000 });
    await fleet.remove(host);
  }
  const observer = await Observer.start(fleet, { at: (host) => host !== second, everyMs: 200 });
  await fleet.powerOff(second);
  console.log(`a killed worker's machines left all lists after ${seconds(await observer.untilRight(GONE_WITHIN_MS))}`);
  await observer.stop();

  const afterwards = await Observer.start(fleet, { at: (host) => host !== second });
  await first.restart();
  await afterwards.untilRight();
  expect(await afterwards.stop()).toMatchObject({ dead: 0 });

  await outputOf(fleet.patina("workers", "auto-remove", "--region", "iad", "10m"));
  await second.start();
  await outputOf(fleet.patina("workers", "drain", "iad-3"));
  const left = async (): Promise<string> =>
    (await first.client.query("SELECT worker FROM machines ORDER BY 1")).rows.join();
  await fleet.skip({ seconds: 120 });
  await until(
    "the departures are a minute old",
    async () => /"iad-10".{0,200}?"state":"left"/.test(await first.client.text("/v1/workers")),
    40_000,
  );
  expect((await left()).split(",")).toHaveLength(10);
  await fleet.skip({ seconds: 600 });
  await expect.poll(async () => outOf("iad-10", first), SOON).toBe("removed");
  expect((await left()).split(",")).toHaveLength(10);
  await fleet.skip({ hours: 72 });
  await until("all but the drained worker are removed", async () => (await left()) === "iad-1,iad-2,iad-3", 90_000);

  await outputOf(fleet.patina("workers", "resume", "iad-3"));
  await fleet.powerOff(second);
  await expectPassing(first, ["web-1"]);
  await fleet.skip({ hours: 73 });
  // A new publisher has to be the only one for a minute.
  await expect.poll(left, { ...SOON, timeout: 120_000 }).toBe("iad-1");
}, 400_000);
