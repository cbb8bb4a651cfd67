/** A repeated `/placement` request is as fresh as a first one, and needs no room in the view. */
import { must } from "@patina/base";
import type { ResolveOptions } from "@patina/placement";
import { beforeEach, expect, test } from "vitest";
import { idsOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";
import type { Resolved } from "./resolver.ts";
import type { Router } from "./router.ts";

let fleet: SmallFleet;
let router: Router;
let fra: RegionAgent;

beforeEach(async () => {
  fleet = new SmallFleet();
  fleet.addRegion("iad", 2);
  fra = must(fleet.addRegion("fra", 1)[0], "an agent");
  fleet.addRegion("syd", 1);
  fleet.place("iad", "web", "i");
  fleet.place("fra", "web", "f");
  router = fleet.addRouter({ appsMax: 1, waitingMax: 2 });
  await fleet.seen(router.view, "web");
  await fleet.clock.run(5000);
});

/** Starts a request, and returns a function that waits for its result. */
function request(earlier?: Resolved, options: ResolveOptions = { near: "iad" }): () => Promise<Resolved> {
  const results: Resolved[] = [];
  router.resolver.resolve("web", options, (resolved) => results.push(resolved), earlier);
  return async () => {
    for (let ms = 0; results.length === 0 && ms < 1100; ms++) await fleet.clock.run(1);
    return must(results[0], "a result within one timeout");
  };
}

test("an unchanged placement is served again, but only after a round trip", async () => {
  const earlier = await request()();
  const beganMs = fleet.clock.monotonicMs();
  expect(await request(earlier)()).toBe(earlier);
  expect(fleet.clock.monotonicMs()).toBeGreaterThan(beganMs);
});

const CHANGES: Record<string, () => void> = {
  "a machine was replaced": () => fleet.place("iad", "web", "j"),
  "only another agent than the primary can report a change": () => {
    fleet.set("frozen", "iad-1");
    fleet.place("iad", "web", "j");
  },
  "the app has spread": () => fleet.place("syd", "web", "s"),
  "the app has left a region": () => fleet.place("fra", "web"),
  "a region is frozen": () => fleet.set("frozen", "fra-1"),
  "a region is down": () => fleet.set("down", "fra-1"),
  "an agent has become stale": () => (fra.staleSinceMs = fleet.clock.monotonicMs() - 3000),
  "a region was restored": () => fleet.regions.set("fra", { ...must(fleet.regions.get("fra"), "fra"), generation: 2 }),
};

test.each(Object.entries(CHANGES))("a repeated request equals a first one if %s just now", async (_, change) => {
  const earlier = await request()();
  expect(earlier.confirmable).toBeDefined();
  change();
  const [repeated, first] = [request(earlier), request()];
  const ageless = ({ placement }: Resolved) => ({
    ...placement,
    regions: placement.regions.map((it) => ({ ...it, ageMs: it.ageMs > 0 })),
  });
  expect(ageless(await repeated())).toEqual(ageless(await first()));
  expect(ageless(await repeated())).not.toEqual(ageless(earlier));
});

test("a machine that moves while a repeated request waits for a frozen region is not missed", async () => {
  fleet.place("syd", "web", "s");
  await fleet.clock.run(5000);
  const earlier = await request()();
  fleet.set("frozen", "syd-1");
  const repeated = request(earlier);
  await fleet.clock.run(500);
  fleet.place("iad", "web", "i", "f");
  fleet.place("fra", "web");
  expect(idsOf(await repeated())).toContain("f");
});

test("a repeated request for an unhealthy app searches a region as soon as its routes are in doubt", async () => {
  for (const region of ["iad", "fra"]) fleet.put(region, "web", [{ id: region, state: "stopped" }]);
  const routes = fleet.fib.lookup("web");
  fleet.place("syd", "web", "s");
  fleet.fib.set("web", routes);
  await fleet.clock.run(1000);
  const earlier = await request()();
  fleet.regions.set("syd", { ...must(fleet.regions.get("syd"), "syd"), apps: 1 });
  expect([idsOf(earlier), idsOf(await request(earlier)())]).toEqual([[], ["s"]]);
});

test.each([{}, { maxAgeMs: 60_000 }])("an app that does not fit into the view is found with %o", async (options) => {
  router.view.watch("web", () => undefined);
  fleet.place("syd", "other", "o");
  const placement = await fleet.resolve(router, "other", options);
  expect(placement).toMatchObject({ complete: true, regions: [{ grade: "live" }], endpoints: [{ id: "o" }] });
  expect(router.view.isSubscribed("other")).toBe(false);
});

test("only requests that ask a region count as waiting", async () => {
  const earlier = await request()();
  const waiting = [request(earlier), request()];
  for (const previous of [earlier, undefined]) expect(() => request(previous)).toThrow("2 resolutions are under way");
  expect((await request(undefined, { maxAgeMs: 60_000 })()).placement.complete).toBe(true);
  for (const result of waiting) await result();
  expect(() => [request(earlier), request()]).not.toThrow();
});
