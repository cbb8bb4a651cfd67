/** The first host of a region has no other seed. The routers tell it who else speaks for the region. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { expectRows, put, WITHIN_MS } from "../testing/replicas.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
  await put(fleet.host("iad-2"), ["a"]);
  await untilConsistent(fleet);
  await untilRouterKnows("iad-2");
});

afterAll(async () => fleet.stop());

async function untilRouterKnows(name: string): Promise<void> {
  await until(
    `the router knows ${name}`,
    async () => (await fleet.client("global-1").text("/v1/regions")).includes(fleet.host(name).api),
    WITHIN_MS,
  );
}

test("after a lost disk, and cut off from its peer, it is not ready and withdraws nothing, also after a restart", async () => {
  const first = fleet.host("iad-1");
  await first.loseDisk();
  await fleet.cutOff([first], [fleet.host("iad-2")]);
  for (let start = 0; start < 2; start++) {
    await first.stop();
    if (start === 0) {
      // The agent's first question gets no answer, so its own heartbeat could arrive before its next one.
      fleet.host("global-1").freeze();
      await first.start();
      fleet.host("global-1").thaw();
    } else first.launch();
    await until(
      "it waits",
      async () => String((await first.readiness()).warnings).includes("this agent is empty"),
      WITHIN_MS,
    );
    expect((await first.readiness()).ready).toBe(false);
    expect(await fleet.client("global-1").text("/v1/apps")).toContain("rows");
  }
  await fleet.heal();
  await first.ready();
  await expectRows(fleet, ["a"]);
});

test("it finds its region again when neither side knows the other's address", async () => {
  const first = fleet.host("iad-1");
  await first.stop();
  const next = await fleet.add("iad");
  await fleet.remove(fleet.host("iad-2"));
  await next.stop();
  rmSync(join(next.nodeDir, "peers.json"), { force: true }); // Members forget a host after two days.
  await next.restart({ "gossip.seeds": [] });
  await untilRouterKnows(next.name);
  await first.start();
  await put(first, ["b"]);
  await expectRows(fleet, ["a", "b"]);
  expect(await first.members()).toContainEqual(expect.objectContaining({ address: next.gossip, state: "alive" }));
});
