/** Real agents of earlier releases beside those of this checkout. */
import { skipBecause } from "@patina/base/testing";
import { buildRelease, DNS_DOMAIN, Fleet, hasRelease, type Host, Observer, outputOf, runPatina } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet, untilConsistent } from "../testing/fleets.js";
import { expectRows, idsOf, put, remove, untilForgotten, WITHIN_MS } from "../testing/replicas.js";
import { untilCheckpointed } from "../testing/restores.js";
import { HELLO, Rolling } from "../testing/rolling.js";

const LAST_RELEASE = "84c443d";

/** The kit leaves these out for the sake of older releases. */
const settings = ({ dns }: Host) => ({ "api.signed_operators": true, dns: { address: dns, domain: DNS_DOMAIN } });

test(
  "a fleet of the last release upgrades host by host under requests, and restores from the checkpoints of both",
  { ...skipBecause(hasRelease(LAST_RELEASE) ? undefined : "no git history"), timeout: 600_000 },
  async () => {
    const release = buildRelease(LAST_RELEASE);
    const fleet = await Fleet.start({ hosts: { global: 2, iad: 3 }, machines: 6, release, madeBy: release, settings });
    onTestFinished(async () => fleet.stop());
    const first = fleet.host("iad-1");
    await first.client.transact([HELLO]);
    await untilConsistent(fleet, WITHIN_MS);
    await untilCheckpointed(first);

    // In this order, routers of each release meet workers of the other.
    const hosts = ["iad-1", "global-1", "iad-2", "iad-3", "global-2"].map((name) => fleet.host(name));
    const rolling = new Rolling(hosts, async (host, path, init) => host.fetch(path, init));
    await rolling.roll(async (host) => host.upgrade());
    await expectRows(fleet, rolling.written);
    await outputOf(fleet.patina("verify", "--all", "--within", "60"));
    await (await Observer.start(fleet)).stop(); // It starts once every interface is right.

    await untilCheckpointed(first);
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
    await outputOf(runPatina(["checkpoint", "verify", "latest", "--region", "iad"], fleet.env, release));
    await fleet.loseDisks("iad");
    await fleet.startAgents("iad");
    await expectRows(fleet, rolling.written);
  },
);

test.skipIf(!hasRelease(LAST_RELEASE))(
  "the last release goes on with today's files after a crash, and restores today's checkpoint",
  async () => {
    const release = buildRelease(LAST_RELEASE);
    const fleet = await startQuietFleet({ iad: 1 });
    onTestFinished(async () => fleet.stop());
    const [host, rows] = [fleet.host("iad-1"), idsOf("m", 2000)];
    await put(host, rows);
    await host.kill();
    await host.downgrade(release);
    await remove(host, rows.splice(0, 10));
    await expectRows(fleet, rows);

    await host.upgrade();
    const known = async (): Promise<unknown[]> =>
      (await host.client.request<{ machines: unknown[] }>("/v1/apps/rows/history/machines")).machines;
    await expect.poll(known, { timeout: WITHIN_MS }).toHaveLength(rows.length);
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
    await host.loseDisk();
    await host.downgrade(release);
    await expectRows(fleet, rows);
    expect((await host.client.query("SELECT page_size FROM pragma_page_size")).rows).toEqual([[2048]]);
    await outputOf(fleet.patina("verify", "--region", "iad", "--scrub"));
  },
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
