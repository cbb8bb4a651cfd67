/** A watched app, compared with a model that sees only the events. */
import { defaultEndpointRules } from "@patina/endpoints";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { PlacedRegion } from "@patina/placement";
import { AppWatch, type WatchConfig, type WatchEvent } from "./app-watch.js";
import { WatcherQueue } from "./watcher-queue.js";

const config: WatchConfig = { historyMax: 3, queueMax: 4 };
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

/** Changes one region, and returns the event. */
function set(watch: AppWatch, region: string, state: PlacedRegion | undefined): WatchEvent | undefined {
  const now = watch.snapshot();
  const others = "snapshot" in now ? now.snapshot.regions.filter((it) => it.region !== region) : [];
  return watch.update(state === undefined ? others : [...others, state])[0];
}

describe("a watched app", () => {
  test("that becomes unknown is not reported as gone", () => {
    const watch = new AppWatch("web", "e", config, defaultEndpointRules);
    const missing = [{ region: "iad", reason: "silent" }];
    watch.update([at("iad", 1)]);
    expect(watch.update([], missing)).toEqual([{ snapshot: { app: "web", regions: [], missing }, token: "e-2" }]);
    expect(watch.update([], missing)).toEqual([]);
    expect(watch.update([])).toEqual([{ snapshot: { app: "web", regions: [], endpoints: [] }, token: "e-3" }]);
  });

  test("reports changes, and nothing if the state is unchanged", () => {
    const watch = new AppWatch("web", "e", config, defaultEndpointRules);
    expect(set(watch, "iad", at("iad", 1))).toMatchObject({ region: { region: "iad" } });
    expect(set(watch, "iad", at("iad", 1, 500))).toBeUndefined();
    // Another of its agents fails each time.
    expect(set(watch, "iad", { ...at("iad", 0), source: "index", note: "a does not answer" })).toBeDefined();
    expect(set(watch, "iad", { ...at("iad", 0), source: "index", note: "b does not answer" })).toBeUndefined();
    expect(set(watch, "iad", undefined)).toMatchObject({ gone: "iad" });
    expect(set(watch, "iad", undefined)).toBeUndefined();
  });

  test("resumes after a token, or says that it cannot", () => {
    const watch = new AppWatch("web", "e", config, defaultEndpointRules);
    const tokens = [1, 2, 3, 4, 5].map((n) => tokenOf(set(watch, "iad", at("iad", n))));
    expect(watch.since(tokens[4])).toEqual([]);
    expect(watch.since(tokens[2]).map(tokenOf)).toEqual(tokens.slice(3));
    expect(watch.since(tokens[0])).toMatchObject([{ lagged: 4 }, { snapshot: {} }]);
    for (const foreign of ["f-1", "e-9", "e-x", "", "e"]) {
      expect(watch.since(foreign)).toMatchObject([{ reset: expect.any(String) }, { snapshot: {} }]);
    }
  });
});

test("a watcher that is slow or reconnects ends with the current state, and its queue is limited", () => {
  const name = fc.constantFrom("a", "b", "c");
  const step = fc.oneof(
    fc.record({ what: fc.constant("set" as const), region: name, machines: fc.nat(2) }),
    fc.record({ what: fc.constant("gone" as const), region: name, machines: fc.constant(0) }),
    fc.record({ what: fc.constant("read" as const), region: name, machines: fc.constant(0) }),
    fc.record({ what: fc.constant("return" as const), region: name, machines: fc.constant(0) }),
  );
  const property = fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
    const watch = new AppWatch("web", "e", config, defaultEndpointRules);
    const seen = new Map<string, PlacedRegion>();
    let token: string | undefined;
    let queue = new WatcherQueue(config);
    queue.push(...watch.since(undefined));
    const read = (): void => {
      const events = queue.take(() => watch.snapshot());
      expect(events.length).toBeLessThanOrEqual(config.queueMax);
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
      else if (what === "return") {
        queue = new WatcherQueue(config);
        queue.push(...watch.since(token));
      } else {
        const change = set(watch, region, what === "set" ? at(region, machines) : undefined);
        if (change !== undefined) queue.push(change);
      }
    }
    read();
    const [now] = watch.since(undefined);
    if (now === undefined || !("snapshot" in now)) throw new Error("no snapshot");
    expect([...seen.values()].sort((a, b) => (a.region < b.region ? -1 : 1))).toEqual(now.snapshot.regions);
  });
  fc.assert(property, { numRuns: 1000 });
});
