/** A publisher whose disk is full is replaced, and other regions keep finding the apps that start in its region. */
import { expectWithin, needsRealNetwork, until } from "@patina/testkit";
import { onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { FOUND_WITHIN_MS, publishersOfIad, startAppBesideFullPublisher } from "../testing/full-publisher.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

test("an app that starts while the publisher's disk is full is found and indexed", needsRealNetwork(), async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 3, fra: 1 }, {}, { network: "real" });
  onTestFinished(async () => fleet.stop());
  const { full, foundAfterMs } = await startAppBesideFullPublisher(fleet);
  expectWithin(FOUND_WITHIN_MS, foundAfterMs);

  // The router's search alone would have satisfied the lookups, so check that the region has a publisher too.
  const beganMs = performance.now();
  const query = "SELECT 1 FROM placements WHERE app = 'web' AND region = 'iad'";
  await until(
    "the app is indexed",
    async () => (await fleet.client("global-1").query(query)).rows.length > 0,
    WITHIN_MS,
  );
  const indexedAfterMs = foundAfterMs + performance.now() - beganMs;
  console.log(`the index listed the app after at most ${(indexedAfterMs / 1000).toFixed(2)} s`);
  expectWithin(FOUND_WITHIN_MS, indexedAfterMs);

  full.freeDisk();
  const isOnlyPublisher = async (): Promise<boolean> =>
    (await publishersOfIad(fleet)).map(({ name }) => name).join() === full.name;
  await until(`${full.name} is the only publisher again`, isOnlyPublisher, WITHIN_MS);
});
