/** Schedulers' leases on a full disk, after a restore, and beside agents of the last release. */
import { needsAll } from "@patina/base/testing";
import { holdLease } from "@patina/client";
import {
  buildRelease,
  type Fleet,
  type Host,
  LAST_RELEASE,
  needsRealNetwork,
  needsRelease,
  outputOf,
} from "@patina/testkit";
import { beforeAll, describe, expect, test } from "vitest";
import { findingsOf, untilRecovered, untilRefusing } from "../testing/disks.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { clientAt, leasesOf, putMachines, renewLease } from "../testing/schedulers.ts";
import { expectPassing, machineIds, SOON } from "../testing/workers.ts";

const [A, B] = ["iad-1/a/1", "iad-1/b/1"];
let fleet: Fleet;
let own: Host;
let peer: Host;
let oldPeer: Host;
let oldRouter: Host;

async function expectEverywhere(ids: readonly string[]): Promise<void> {
  for (const host of [own, peer, oldPeer, oldRouter]) await expectPassing(host, ["plain", ...ids]);
}

describe("a scheduler's lease", needsAll(needsRelease(LAST_RELEASE), needsRealNetwork()), () => {
  beforeAll(async () => {
    const release = buildRelease(LAST_RELEASE);
    fleet = await startQuietFleet({ global: 0, iad: 0 }, {}, { network: "real" });
    oldRouter = await fleet.add("global", { release });
    [own, peer, oldPeer] = [await fleet.add("iad"), await fleet.add("iad"), await fleet.add("iad", { release })];
    await putMachines(peer, ["plain"]);
    await putMachines(own, [A, B]);
    return async () => fleet.stop();
  }, 600_000);

  test("counts at agents of the last release, which also grant one", async () => {
    const granted = await holdLease(clientAt(oldPeer), "a");
    await expect.poll(async () => leasesOf(oldPeer, own), SOON).toEqual({ a: "running" });
    await granted.release();
    await renewLease(own, "a");
    await expectEverywhere([B]);
    expect(await leasesOf(own, oldPeer)).toEqual({ a: "silent" });
    expect(await findingsOf(oldPeer)).not.toContain("registrar");
    const lease = await holdLease(clientAt(own), "a");
    await expectEverywhere([A, B]);
    await lease.release();
  });

  test("is renewed on a full disk, where its end counts once no scheduler is left", async () => {
    const [a, b] = [await holdLease(clientAt(own), "a"), await holdLease(clientAt(own), "b")];
    own.fillDisk();
    await untilRefusing(own, peer);
    await renewLease(own, "a");
    await expect(renewLease(own, "c")).rejects.toMatchObject({ code: "not-ready" });
    a.close();
    b.close();
    for (const host of [own, peer, oldPeer]) await expectPassing(host, ["plain"]);
    const again = await holdLease(clientAt(own), "b");
    await expectPassing(peer, ["plain", A, B]);
    own.freeDisk();
    await untilRecovered(own);
    await expectEverywhere([B]);
    expect(await leasesOf(own, peer)).toEqual({ a: "silent", b: "running" });
    again.close();
    expect([oldPeer, oldRouter].flatMap(({ failures }) => failures)).toEqual([]);
  });

  test("follows its scheduler after a restore, whatever the checkpoint says", async () => {
    await oldPeer.upgrade();
    const b = await holdLease(clientAt(own), "b");
    await expect.poll(async () => leasesOf(own, oldPeer), SOON).toEqual({ a: "silent", b: "running" });
    await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
    b.close();
    const a = await holdLease(clientAt(own), "a");
    await putMachines(own, ["later"], "other");
    await outputOf(
      fleet.patina(
        "region",
        "restore",
        "--region",
        "iad",
        "--from",
        "latest",
        "--replace",
        "--no-keep-leased",
        "--yes",
      ),
    );
    await expect.poll(async () => machineIds(own), SOON).not.toContain("later");
    await expectEverywhere([A]);
    a.close();
  });
});
