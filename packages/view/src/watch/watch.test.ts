/** A watched app, compared with a model that sees only the events. */
import { defaultEndpointRules } from "@patina/endpoints";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Missing, PlacedRegion } from "@patina/placement";
import { AppWatch, type WatchConfig, type WatchEvent } from "./app-watch.ts";

const config: WatchConfig = { historyMax: 3, historyCharsMax: 2000 };
const at = (region: string, machines: number, ageMs = 0): PlacedRegion => ({
  region,
  class: "serving",
  grade: "live",
  ageMs,
  source: "region",
  instances: Array.from({ length: machines }, (_, id) => ({ id })),
});
const tokenOf = (event: WatchEvent | undefined): string | undefined =>
  event !== undefined && "token" in event ? event.token : undefined;

const since = (watch: AppWatch, token: string | undefined): WatchEvent[] =>
  watch.since(token).map(({ text }) => JSON.parse(text) as WatchEvent);

const places = new Map(["iad", "fra", "ams"].map((name, at) => [name, { lat: 0, lon: 10 * at }]));

/** At a worker in iad. Returns the events. */
function update(watch: AppWatch, regions: readonly PlacedRegion[], missing: readonly Missing[] = []): WatchEvent[] {
  const { token } = watch;
  const complete = missing.length === 0;
  const result = regions.length > 0 ? "found" : complete ? "absent" : "unknown";
  const viewpoint = { rules: defaultEndpointRules, places, ownRegion: "iad" };
  watch.update({ placement: { app: "web", result, complete, regions, missing } }, viewpoint);
  return since(watch, token);
}

const serving = (region: string, ...weights: number[]): PlacedRegion => ({
  ...at(region, 0),
  instances: weights.map((weight, n) => ({ id: `${region}${n}`, address: `${region}:${n + 1}`, weight })),
});

/** Changes one region, and returns the event. */
function set(watch: AppWatch, region: string, state: PlacedRegion | undefined): WatchEvent | undefined {
  const [now] = since(watch, undefined);
  const others =
    now !== undefined && "snapshot" in now ? now.snapshot.regions.filter((it) => it.region !== region) : [];
  return update(watch, state === undefined ? others : [...others, state])[0];
}

describe("a watched app", () => {
  test("that becomes unknown is not reported as gone", () => {
    const watch = new AppWatch("web", "e", config);
    const missing = [{ region: "iad", reason: "silent" }];
    update(watch, [at("iad", 1)]);
    expect(update(watch, [], missing)).toEqual([
      { snapshot: { app: "web", regions: [], missing, complete: false }, token: "e-2" },
    ]);
    expect(update(watch, [], missing)).toEqual([]);
    expect(update(watch, [])).toEqual([
      { snapshot: { app: "web", regions: [], endpoints: [], complete: true }, token: "e-3" },
    ]);
  });

  test("has the caller's list: the nearest region first, with weights and shares", () => {
    const watch = new AppWatch("web", "e", config);
    update(watch, [serving("ams", 1), serving("fra", 1), serving("iad", 9, 1)]);
    const endpoints = [{ id: "iad0", weight: 9, share: 0.9 }, { share: 0.1 }, { id: "fra0", share: 0 }, { id: "ams0" }];
    const regions = [{ region: "iad" }, { region: "fra" }, { region: "ams" }];
    expect(since(watch, undefined)).toMatchObject([{ snapshot: { regions, endpoints, complete: true } }]);
    const selecting = new AppWatch("web", "e", config, { near: "ams", regions: ["fra", "ams"] });
    expect(update(selecting, [serving("ams", 1), serving("iad", 1), serving("fra", 1)]).at(-1)).toMatchObject({
      snapshot: { endpoints: [{ id: "ams0" }, { id: "fra0" }] },
    });
  });

  test("adds a snapshot when a nearer region comes, and when only its completeness changes", () => {
    const watch = new AppWatch("web", "e", config);
    const [iad, fra] = [serving("iad", 1), serving("fra", 1)];
    update(watch, [fra]);
    expect(update(watch, [fra, iad])).toMatchObject([{ region: iad }, { snapshot: { regions: [iad, fra] } }]);
    const silent = [{ region: "ams", reason: "silent" }];
    expect(update(watch, [fra, iad], silent)).toMatchObject([{ snapshot: { complete: false } }]);
    expect(update(watch, [fra, iad], [{ region: "ams", reason: "still silent" }])).toEqual([]);
  });

  test("reports changes, and nothing if the state is unchanged", () => {
    const watch = new AppWatch("web", "e", config);
    expect(set(watch, "iad", at("iad", 1))).toMatchObject({ region: { region: "iad" } });
    expect(set(watch, "iad", at("iad", 1, 500))).toBeUndefined();
    // Another of its agents fails each time.
    expect(set(watch, "iad", { ...at("iad", 0), source: "index", note: "a does not answer" })).toBeDefined();
    expect(set(watch, "iad", { ...at("iad", 0), source: "index", note: "b does not answer" })).toBeUndefined();
    expect(set(watch, "iad", undefined)).toMatchObject({ gone: "iad" });
    expect(set(watch, "iad", undefined)).toBeUndefined();
  });

  test("keeps one state of a large app: a prompt watcher gets each change, and a slow one the latest snapshot", () => {
    const watch = new AppWatch("web", "e", config);
    const events = [500, 501, 502].map((n) => set(watch, "iad", at("iad", n)));
    expect(events).toMatchObject(Array(3).fill({ region: { region: "iad" } }));
    expect(since(watch, tokenOf(events[0]))).toMatchObject([{ lagged: 2 }, { snapshot: {}, token: "e-3" }]);
    expect(watch.snapshot()).toBe(watch.snapshot());
  });

  test("does not repeat a long list of endpoints for each of many regions", () => {
    const watch = new AppWatch("web", "e", config);
    const instances = Array.from({ length: 50 }, (_, id) => ({ id, address: `10.0.0.${id}:80` }));
    const regions = ["a", "b", "c"].map((region) => ({ ...at(region, 0), instances }));
    expect(update(watch, regions)).toMatchObject([{ snapshot: { regions: [{}, {}, {}] } }]);
  });

  test("does not read rows that have kept their identity", () => {
    const watch = new AppWatch("web", "e", config);
    let reads = 0;
    const row = Object.defineProperty({}, "id", { enumerable: true, get: () => (reads++, 1) });
    update(watch, [{ ...at("iad", 0), instances: [row] }]);
    reads = 0;
    expect([update(watch, [{ ...at("iad", 0), instances: [row] }]), reads]).toEqual([[], 0]);
  });

  test("resumes after a token, or says that it cannot", () => {
    const watch = new AppWatch("web", "e", config);
    const tokens = [1, 2, 3, 4, 5].map((n) => tokenOf(set(watch, "iad", at("iad", n))));
    expect(since(watch, tokens[4])).toEqual([]);
    expect(since(watch, tokens[2]).map(tokenOf)).toEqual(tokens.slice(3));
    expect(since(watch, tokens[0])).toMatchObject([{ lagged: 4 }, { snapshot: {} }]);
    for (const foreign of ["f-1", "e-9", "e-x", "", "e"]) {
      expect(since(watch, foreign)).toMatchObject([{ reset: expect.any(String) }, { snapshot: {} }]);
    }
  });
});

test("a watcher that is slow or reconnects ends with the current state, in its order", async () => {
  const name = fc.constantFrom(...places.keys());
  const step = fc.oneof(
    fc.record({ what: fc.constant("set" as const), region: name, machines: fc.nat(2) }),
    fc.record({ what: fc.constant("gone" as const), region: name, machines: fc.constant(0) }),
    fc.record({ what: fc.constant("read" as const), region: name, machines: fc.constant(0) }),
  );
  const property = fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
    const watch = new AppWatch("web", "e", config);
    const seen = new Map<string, PlacedRegion>();
    let token: string | undefined;
    const read = (): void => {
      const events = since(watch, token);
      expect(events.length).toBeLessThanOrEqual(config.historyMax);
      for (const event of events) {
        if ("snapshot" in event) {
          seen.clear();
          for (const each of event.snapshot.regions) seen.set(each.region, each);
        } else if ("region" in event) seen.set(event.region.region, event.region);
        else if ("gone" in event) seen.delete(event.gone);
        token = tokenOf(event) ?? token;
      }
    };
    for (const { what, region, machines } of steps) {
      if (what === "read") read();
      else set(watch, region, what === "set" ? at(region, machines) : undefined);
    }
    read();
    const [now] = since(watch, undefined);
    if (now === undefined || !("snapshot" in now)) throw new Error("no snapshot");
    expect([...seen.values()]).toEqual(now.snapshot.regions);
  });
  await fc.assert(property, { numRuns: 1000 });
});
