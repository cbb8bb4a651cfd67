/** Patina's three jobs in one run, on the default fleet with a real S3 server: operate regions, resolve their apps, restore one. */
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { CEPH_PROGRAMS, startCephServer } from "@patina/checkpoint/testing";
import { DEFAULT_APP, Fleet, Observer, outputOf, until } from "@patina/testkit";
import { describe, expect, onTestFinished, test } from "vitest";
import { traceOn } from "../testing/trace.ts";

const SETTLED_WITHIN_MS = 60_000;

/** Asks a worker of fra for every app, and expects exactly the running machines, told by their regions now. */
async function expectAllResolved(fleet: Fleet): Promise<void> {
  for (const app of new Set(fleet.machines.lives().map(({ machine }) => machine.app))) {
    const { endpoints = [], regions } = await fleet.client("fra-2").request<{
      endpoints?: { id: string; host: string; port: number }[];
      regions: { grade: string }[];
    }>(`/v1/apps/${app}/placement?everywhere=true`, { accept: [404] });
    const running = fleet.machines.running(app).map(({ id, address }) => `${id} ${address}`);
    expect(endpoints.map(({ id, host, port }) => `${id} ${host}:${port}`).toSorted(), app).toEqual(running.toSorted());
    expect(
      regions.filter(({ grade }) => grade !== "live"),
      app,
    ).toEqual([]);
  }
}

describe("with checkpoints in S3", needs(...CEPH_PROGRAMS), () => {
  test(
    "a region with a month's trace loses its disks and is restored, and no answer is wrong",
    { timeout: 400_000 },
    async ({ annotate }) => {
      const ceph = await startCephServer();
      onTestFinished(ceph.stop);
      const fleet = await Fleet.start({ checkpoints: await ceph.newStoreUrl() });
      onTestFinished(async () => fleet.stop());
      const patina = async (...args: string[]): Promise<string> => outputOf(fleet.patina(...args));

      const trace = traceOn(fleet);
      const machines = await fleet.machines.start(trace);
      await fleet.machines.stop(machines.filter((_, at) => trace[at]?.hasEnded));
      expect(fleet.machines.running()).toHaveLength(8244 + 40);
      for (const region of ["iad", "fra"]) await fleet.untilEqual(region, SETTLED_WITHIN_MS);
      await patina("verify", "--all", "--within", "60");
      await expectAllResolved(fleet);

      const inFra = new Set(
        fleet.machines.running().flatMap(({ app, worker }) => (worker.cluster === "fra" ? [app] : [])),
      );
      const onlyInIad = must(
        fleet.machines.running().find(({ app }) => !inFra.has(app)),
        "an app that only iad has",
      );
      const observer = await Observer.start(fleet, { apps: [DEFAULT_APP, onlyInIad.app] });
      const { digest } = await fleet.host("iad-1").digest();
      await patina("checkpoint", "create", "--region", "iad");

      observer.expectLost("iad");
      await fleet.loseDisks("iad");
      expect(await patina("region", "restore", "--region", "iad", "--from", "latest")).toContain("generation 2");
      await fleet.startAgents("iad");
      await fleet.untilEqual("iad", SETTLED_WITHIN_MS);
      expect((await fleet.host("iad-3").digest()).digest).toBe(digest);
      for (const { name, client } of fleet.hosts("global")) {
        await until(`${name} asks the restored region`, async () => {
          const { regions } = await client.request<{ regions: { grade: string }[] }>(
            `/v1/apps/${onlyInIad.app}/placement`,
          );
          return regions[0]?.grade === "live";
        });
      }
      await observer.untilRight();
      await expectAllResolved(fleet);
      await patina("verify", "--all", "--within", "60");

      const { findings, silentSeconds } = await observer.stop();
      expect(findings.filter(({ dead, missing }) => dead.length + missing.length > 0)).toEqual([]);
      expect(findings.filter(({ host }) => !host.startsWith("iad"))).toEqual([]);
      await annotate(`the lost region's own agents gave no answer for ${silentSeconds.toFixed(1)} s`);
    },
  );
});
