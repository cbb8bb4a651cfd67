/** Agents take turns at publishing when they restart. That must not look like the two sides of a partition. */
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const WITHIN_MS = 60_000;
/** After so long the router has stopped naming a rival, and each of two agents has asked it. */
const ALONE_MS = 12_000;

test("a publisher that restarts and then crashes does not divide its region", async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 3 });
  onTestFinished(async () => fleet.stop());
  const untilPublished = async (isWanted: (api: string) => boolean, forMs = 0): Promise<string> => {
    let api = "";
    const isMet = async (): Promise<boolean> => {
      const [region] = (await fleet.client("global-1").call(API.listRegions)).regions;
      api = region?.apis[0] ?? "";
      return api !== "" && isWanted(api) && (region?.solePublisherMs ?? 0) >= forMs;
    };
    await until("the expected agent publishes", isMet, WITHIN_MS);
    return api;
  };
  await fleet.untilEqual("iad");
  const own = await untilPublished(() => true, ALONE_MS);
  const publisher = must(
    fleet.workers.find(({ api }) => api === own),
    "a publisher",
  );

  await publisher.stop();
  await untilPublished((api) => api !== own);
  await publisher.start();
  await untilPublished((api) => api === own);
  await publisher.kill();
  await untilPublished((api) => api !== own, ALONE_MS);
  for (const host of fleet.workers) expect(host.log()).not.toContain("is divided");
});
