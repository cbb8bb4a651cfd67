/** A router with ten million apps. Its map takes far longer to load than its watchdog lets the main thread be blocked. */
import { API } from "@patina/contract";
import { filledApp, fillIndex, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const APPS = 10_000_000;
const SAMPLES = 1000;
const LOADED_WITHIN_MS = 1_200_000;

test("a router with 10 million apps starts and answers rightly", { timeout: 2_400_000 }, async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 1 }, { "watchdog.abort_after_ms": 2000 });
  onTestFinished(async () => fleet.stop());
  const router = fleet.host("global-1");
  const { client } = router;
  const placementOf = async (app: string, query = {}) => client.call(API.getPlacement, { path: { app }, query });
  await router.stop();
  await fillIndex(router, APPS);
  await fleet.client("iad-1").transact(["INSERT INTO machines (id, app, state) VALUES ('m', 'live', 'started')"]);
  await router.start();

  // Only iad is fresh. Once the map is loaded, a name that it lacks is absent there.
  const whileLoading = new Set<string>();
  const isLoaded = async () => (await client.call(API.listIndexedApps).catch(() => undefined)) !== undefined;
  let asked = 0;
  await until(
    "the map is loaded",
    async () => {
      whileLoading.add((await placementOf(filledApp(asked++).app, { regions: "iad" })).result);
      whileLoading.add((await placementOf(filledApp(asked).app)).result);
      return isLoaded();
    },
    LOADED_WITHIN_MS,
  );
  expect([...whileLoading].toSorted()).toEqual(["found", "unknown"]);

  await until(
    "the running app is indexed",
    async () => (await client.call(API.listIndexedApps)).total === APPS + 1,
    60_000,
  );
  expect(await placementOf("live")).toMatchObject({ result: "found", regions: [{ region: "iad", source: "region" }] });
  for (let i = 0; i <= SAMPLES; i++) {
    const { app, regions } = filledApp(Math.floor((i * (APPS - 1)) / SAMPLES));
    const placement = await placementOf(app);
    const found = placement.regions.map(({ region, class: cls }) => ({ region, class: cls }));
    expect([placement.result, new Set(found)]).toEqual(["found", new Set(regions)]);
    expect((await placementOf(`${app}_`, { regions: "iad" })).result).toBe("absent");
  }
  expect(router.failures).toEqual([]);
});
