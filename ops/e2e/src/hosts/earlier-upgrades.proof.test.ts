/**
 * Fleets of the releases before the last are upgraded with all agents stopped, and keep their data. The upgrade from b09532c is in
 * `first-release.proof.test.ts`.
 */
import { API } from "@patina/contract";
import { buildRelease, type Fleet, needsRelease, Observer, outputOf, runPatina } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { enrol } from "../testing/enrolling.ts";
import { SCHEDULED, startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { expectRows, idsOf, put, remove, untilForgotten, WITHIN_MS } from "../testing/replicas.ts";
import { untilCheckpointed } from "../testing/restores.ts";
import { expectWayBack, upgradeAtOnce } from "../testing/upgrades.ts";
import { expectPassing, outOf } from "../testing/workers.ts";

const options = { ...needsRelease("b5eda3d"), timeout: 600_000 };

async function start(release: string, hosts: Readonly<Record<string, number>>): Promise<Fleet> {
  const fleet = await startQuietFleet(hosts, SCHEDULED, { release, madeBy: release });
  onTestFinished(async () => fleet.stop());
  return fleet;
}

test.each(["b5eda3d", "84c443d", "83e042a2", "00e4f0f2", "6f3983d82", "467b11b62"])(
  "a fleet of %s keeps its rows and deletions, accepts a new host, and restores from the checkpoints of both releases",
  options,
  async (commit) => {
    const fleet = await start(buildRelease(commit), { global: 1, iad: 2 });
    const [first, rows] = [fleet.host("iad-1"), idsOf("m", 2000)];
    await put(first, [...rows, "early"]);
    await remove(first, ["early"]);
    await fleet.skip({ hours: 3 });
    await untilForgotten(fleet.workers);
    await untilCheckpointed(first);

    await upgradeAtOnce(fleet);
    await remove(first, rows.splice(0, 10));
    await put(await fleet.add("iad"), ["late"]);
    await expectRows(fleet, [...rows, "late"]);
    await outputOf(fleet.patina("verify", "--all", "--within", "60"));
    await fleet.machines.spread("web", 3, fleet.workers);
    await (await Observer.start(fleet, { interfaces: ["endpoints", "watch"] })).stop(); // It starts once the lists are right.

    await untilCheckpointed(first);
    await fleet.loseDisks("iad");
    await fleet.startAgents("iad");
    await expectRows(fleet, [...rows, "late"]);
  },
);

test.each(["84c443d", "83e042a2", "00e4f0f2", "6f3983d82", "467b11b62"])(
  "%s leaves drains, revocations, enrolments and followed apps that today's agents use",
  options,
  async (commit) => {
    const release = buildRelease(commit);
    const fleet = await start(release, { global: 1, iad: 2, fra: 1 });
    const [signer, drained] = [fleet.host("iad-1"), fleet.host("iad-2")];
    const earlier = async (...args: string[]): Promise<string> =>
      (await outputOf(runPatina(args, fleet.env, release))).trim();
    const far = (await fleet.machines.spread("web", 2, [fleet.host("fra-1")])).map(({ id }) => id);
    await untilConsistent(fleet, WITHIN_MS);
    await fleet.addSigner(signer);
    const { token } = JSON.parse(await earlier("fleet", "token", "iad", "--output", "json")) as { token: string };
    const enrolled = fleet.blankHost("iad");
    await outputOf(enrol(enrolled, signer, token, release));
    await enrolled.downgrade(release);
    await earlier("workers", "drain", drained.name);
    await earlier(
      "revoke",
      "token",
      await earlier("token", "create", "--region", "iad", "--right", "read"),
      "--region",
      "iad",
    );
    const { revocations } = await signer.client.call(API.listRevocations);
    expect(revocations).toHaveLength(1);
    await expectPassing(signer, far);

    // Without the router and the far region, only followed.db can supply the app's machines.
    await upgradeAtOnce(fleet, fleet.hosts("iad"));
    const { endpoints } = await signer.client.request<{ endpoints: { id: string }[] }>("/v1/apps/web/endpoints");
    expect(endpoints.map(({ id }) => id).sort()).toEqual(far.toSorted());
    expect(await outOf(drained.name, enrolled)).toBe("drained");
    expect((await enrolled.client.call(API.listRevocations)).revocations).toMatchObject(revocations);

    const newcomer = fleet.blankHost("iad");
    await outputOf(enrol(newcomer, signer, token));
    await newcomer.start();
    await put(enrolled, ["after"]);
    await expectRows(fleet, ["after"]);
  },
);

test.each(["84c443d", "83e042a2", "00e4f0f2", "6f3983d82"] as const)(
  "%s goes on with today's files after a crash, and restores today's checkpoint",
  options,
  async (commit) => expectWayBack(commit),
);
