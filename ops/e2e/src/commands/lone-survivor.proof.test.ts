/** What the commands and the dashboard's report say about traffic while a standalone fleet loses its hosts. */
import { API } from "@patina/contract";
import { expect, onTestFinished, test } from "vitest";
import { listedPatina, startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 60_000, interval: 500 };

test("status and explain agree with the list that the last host serves", async () => {
  const fleet = await startQuietFleet({ iad: 3 }, {}, { initFlags: ["--standalone"] });
  onTestFinished(async () => fleet.stop());
  await fleet.machines.spread("web", 3, fleet.workers);
  await fleet.untilEqual("iad");
  const [survivor, patina] = [fleet.host("iad-1"), listedPatina(fleet)];
  const printed = async (...args: string[]): Promise<string> => (await patina(...args)).stdout;
  const served = async () => (await survivor.client.call(API.getEndpoints, { path: { app: "web" } })).endpoints;

  await Promise.all(fleet.peersOf(survivor).map(async (host) => host.kill()));
  await expect
    .poll(async () => (await survivor.client.call(API.getClusterReport)).unwell, SOON)
    .toMatchObject([{ traffic: "last-resort" }, { traffic: "last-resort" }]);
  expect(await served()).toMatchObject([{ worker: "iad-1" }]);
  expect(await printed("status")).toMatch(
    /iad-2 does not answer\s+Its machines receive traffic only if their app has no healthy/,
  );
  const explained = await printed("apps", "explain", "web");
  expect(explained).toMatch(/web has 1 endpoint in iad[^]*the worker is unreachable/);
  expect(explained).not.toContain("other regions");

  await survivor.kill();
  const allDown = await printed("status");
  expect(allDown).toContain("no lookups are being answered in iad");
  expect(allDown).not.toMatch(/other regions|^global/m);

  await survivor.start();
  expect(await served()).toMatchObject([{ worker: "iad-1" }]);
  expect(await printed("status")).toMatch(
    /iad-2 does not answer\s+Its machines receive traffic only if their app has no healthy/,
  );
  await expect
    .poll(async () => patina("workers", "remove", "iad-2", "--region", "iad", "--yes"), SOON)
    .toMatchObject({ status: 0 });
  expect(await survivor.client.call(API.getWorker, { path: { name: "iad-2" } })).toMatchObject({ out: "removed" });
});
