/** One upgrade from each release before the last. That of b09532c is in `first-release.proof.test.ts`. */
import { buildRelease, hasRelease } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { expectRows, idsOf, put, remove, untilForgotten } from "../testing/replicas.js";
import { expectUpgrade, expectWayBack } from "../testing/upgrades.js";

test.skipIf(!hasRelease("84c443d"))(
  "a fleet of 84c443d upgrades host by host under requests, and restores from the checkpoints of both",
  async () => expectUpgrade("84c443d"),
  600_000,
);

test.skipIf(!hasRelease("84c443d"))(
  "84c443d goes on with today's files after a crash, and restores today's checkpoint",
  async () => expectWayBack("84c443d"),
  600_000,
);

test.skipIf(!hasRelease("b5eda3d"))(
  "a region of b5eda3d upgrades agent by agent under writes, and an old newcomer cannot empty it",
  async () => {
    const release = buildRelease("b5eda3d");
    const fleet = await startQuietFleet({ iad: 0 });
    onTestFinished(async () => fleet.stop());
    for (let n = 0; n < 3; n++) await fleet.add("iad", { release });
    const [hosts, first, rows] = [fleet.hosts("iad"), fleet.host("iad-1"), idsOf("m", 2000)];
    await put(first, [...rows, "early"]);
    await remove(first, ["early"]);
    const lone = await fleet.add("iad", { release, settings: { "gossip.seeds": [] } });
    await put(lone, ["gone"]);
    await remove(lone, ["gone"]);
    await fleet.skip({ hours: 3 });
    await untilForgotten([...hosts, lone]);
    await lone.stop();

    for (const [i, host] of hosts.entries()) {
      const writer = hosts[i + 1] ?? first;
      const upgrade = { isDone: false };
      const restarted = host.upgrade().finally(() => (upgrade.isDone = true));
      while (!upgrade.isDone) {
        const id = `during-${rows.length}`;
        await put(writer, [id, `${id}-gone`]);
        await remove(writer, [`${id}-gone`]);
        rows.push(id);
      }
      await restarted;
      await expectRows(fleet, rows);
    }

    await lone.restart({ "gossip.seeds": [first.gossip] });
    await expectRows(fleet, rows);
    expect(hosts.map((host) => host.log()).join()).toContain('"reason":"outdated"');
  },
  600_000,
);
