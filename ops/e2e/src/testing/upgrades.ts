/** The upgrade from the last release under requests, and the way back. */
import { buildRelease, Fleet, Observer, outputOf, type Release, runPatina, untilJoined } from "@patina/testkit";
import { expect, onTestFinished } from "vitest";
import { startQuietFleet, untilConsistent } from "./fleets.ts";
import { expectRows, idsOf, put, remove, WITHIN_MS } from "./replicas.ts";
import { untilCheckpointed } from "./restores.ts";
import { HELLO, Rolling } from "./rolling.ts";

/** A fleet of this release upgrades, and restores from the checkpoints of both releases. */
export async function expectUpgrade(commit: Release): Promise<void> {
  const release = buildRelease(commit);
  const fleet = await Fleet.start({ hosts: { global: 2, iad: 3 }, machines: 6, release, madeBy: release });
  onTestFinished(async () => fleet.stop());
  const first = fleet.host("iad-1");
  await first.client.transact([HELLO]);
  await untilConsistent(fleet, WITHIN_MS);
  await untilCheckpointed(first);

  // In this order, routers of each release meet workers of the other.
  const hosts = ["iad-1", "global-1", "iad-2", "iad-3", "global-2"].map((name) => fleet.host(name));
  const rolling = new Rolling(hosts, async (host, path, init) => host.fetch(path, init));
  await rolling.roll(async (host) => {
    await host.upgrade();
    // Each side of a cluster that is split by release would answer too, and the last upgrade would hide the split.
    await untilJoined(fleet.hosts(host.cluster));
  });
  await expectRows(fleet, rolling.written);
  await outputOf(fleet.patina("verify", "--all", "--within", "60"));
  await (await Observer.start(fleet)).stop(); // It starts once every interface is right.

  await untilCheckpointed(first);
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
  await outputOf(runPatina(["checkpoint", "verify", "latest", "--region", "iad"], fleet.env, release));
  await fleet.loseDisks("iad");
  await fleet.startAgents("iad");
  await expectRows(fleet, rolling.written);
}

/** This release goes on with today's files after a crash, and restores today's checkpoint. */
export async function expectWayBack(commit: Release): Promise<void> {
  const release = buildRelease(commit);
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
}
