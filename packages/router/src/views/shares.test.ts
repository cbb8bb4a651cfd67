/** Workers share a router's room, and no refusal outlasts its cause. */
import { must } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { idsOf, SmallFleet } from "../testing/small-fleet.ts";

let fleet: SmallFleet;

beforeEach(() => {
  fleet = new SmallFleet();
  fleet.addRegion("iad", 1);
  fleet.addRegion("fra", 1);
  fleet.place("iad", "web", "a");
});

test("unknown names of many workers leave room for apps, and for the few names of another worker", async () => {
  const router = fleet.addRouter({ appsMax: 2000 });
  for (let flooder = 0; flooder < 5; flooder++) {
    const view = fleet.addWorker("fra");
    for (let n = 0; n < 1000; n++) view.subscribeAndRead(`nobody-${flooder}-${n}`);
  }
  await fleet.clock.run(3000);
  const worker = fleet.addWorker("fra");
  expect(router.view.size).toBeLessThan(300);
  expect(idsOf(await fleet.seen(worker, "web"))).toEqual(["a"]);
  expect((await fleet.seen(worker, "typo")).placement.result).toBe("absent");
});

test("one worker's apps leave room for those of another", async () => {
  fleet.addRouter({ appsMax: 300 });
  const greedy = fleet.addWorker("fra");
  for (let n = 0; n < 400; n++) {
    fleet.place("iad", `app-${n}`, "a");
    greedy.subscribeAndRead(`app-${n}`);
  }
  await fleet.clock.run(3000);
  expect(idsOf(await fleet.seen(fleet.addWorker("fra"), "web"))).toEqual(["a"]);
});

test("a worker asks again for an app that a full router has refused", async () => {
  const { view } = fleet.addRouter({ appsMax: 2 });
  const stops = ["one", "two"].map((app) => view.watch(app, () => undefined));
  const worker = fleet.addWorker("fra");
  expect((await fleet.seen(worker, "web")).placement.result).toBe("unknown");
  await fleet.clock.run(60_000);
  for (const stop of stops) stop();
  await fleet.clock.run(17_000);
  expect(idsOf(worker.subscribeAndRead("web"))).toEqual(["a"]);
});

test("an app whose region had no address is followed once it has one", async () => {
  const state = must(fleet.regions.get("iad"), "iad");
  fleet.regions.set("iad", { ...state, apis: [] });
  fleet.addRouter();
  const worker = fleet.addWorker("fra");
  expect(idsOf(await fleet.seen(worker, "web"))).toBeUndefined();
  fleet.regions.set("iad", { ...state, heartbeatMs: fleet.clock.now().wallMs });
  await fleet.clock.run(3000);
  expect(idsOf(worker.subscribeAndRead("web"))).toEqual(["a"]);
});
