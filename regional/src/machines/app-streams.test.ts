/** What the readers of these streams receive, also from an agent that has not caught up. */
import { CURRENT_REPLICA, replicaStateOf } from "@patina/base";
import { FRESH } from "@patina/daemon/testing";
import type { AgentEvent } from "@patina/replication";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { systemClock } from "@patina/view-io";
import { Feed, type RegionPart } from "@patina/view";
import { afterEach, beforeEach, expect, test } from "vitest";
import { openRegionStore, type RegionStore } from "../testing/region-store.ts";
import { AppReader } from "./app-reader.ts";
import { RegionAppStates } from "./region-app-states.ts";
import { AppStreams } from "./app-streams.ts";

let region: RegionStore;
let hasSynced: boolean;
let staleSinceMs: number | undefined;
const replica = replicaStateOf({ ...CURRENT_REPLICA, hasSynced: () => hasSynced, staleSinceMs: () => staleSinceMs });
let daemon: {
  database: RegionStore["database"];
  replica: typeof replica;
  freshness: typeof FRESH;
  members: () => [];
  onEvent: (listener: (event: AgentEvent) => void) => void;
};
let onEvent: (event: AgentEvent) => void;
let appStates: RegionAppStates;
let streams: AppStreams;
let over: AbortController;

beforeEach(() => {
  region = openRegionStore();
  const { database } = region;
  over = new AbortController();
  hasSynced = false;
  staleSinceMs = undefined;
  daemon = {
    database,
    replica,
    freshness: FRESH,
    members: () => [],
    onEvent: (listener) => void (onEvent = listener),
  };
  const detail = new AppReader(database);
  appStates = new RegionAppStates({
    daemon,
    appReader: detail,
    availability: { reasonsToAvoid: () => ({ hosts: { worker: {} } }), onChanged: () => undefined },
    rules,
  });
  const source = {
    replyOf: (app: string) => appStates.replyOf(app),
    status: () => ({ generation: 1, lag_ms: 0 }),
    apps: async () => detail.allNames(),
  };
  const feed = new Feed({ clock: systemClock, appsMax: 10, source });
  appStates.onChanged((app) => (app === undefined ? feed.changedAll() : feed.changed(app)));
  streams = new AppStreams({
    watchFeed: feed,
    feed,
    rules,
    cluster: database.cluster,
    replica,
  });
});

afterEach(() => {
  over.abort();
  appStates.close();
  region.close();
});

const next = async (lines: AsyncGenerator<string, void, void>): Promise<unknown> =>
  JSON.parse((await lines.next()).value ?? "null");

function put(id: string, state: string): void {
  region.write({ table: "machines", values: { id, app: "web", state } });
  onEvent({
    kind: "changed",
    source: "remote",
    rows: [{ table: "machines", key: [], app: "web" }],
  } as unknown as AgentEvent);
}

test("the watch ends instead of reporting an app as absent, so that the router asks another agent", async () => {
  expect(await next(streams.watch("none", 10, over.signal))).toBeNull();
  hasSynced = true;
  expect(await next(streams.watch("none", 10, over.signal))).toEqual({
    region: "iad",
    generation: 1,
    age_ms: 0,
    class: null,
    machines: [],
  });
});

test("data is sent with its age until the agent has caught up, and cut at the limit", async () => {
  put("m1", "started");
  const lines = streams.watch("web", 1, over.signal);
  expect(((await next(lines)) as { age_ms: number }).age_ms).toBeGreaterThan(0);
  hasSynced = true;
  put("m2", "stopped");
  expect(await next(lines)).toMatchObject({ class: "serving", age_ms: 0, machines: [{ id: "m1" }], left_out: 1 });
});

// From three machines on, the feed sends patches to a subscriber that accepts them.
test("a watch of three machines continues after each change, with the whole list", async () => {
  hasSynced = true;
  for (const id of ["m1", "m2", "m3"]) put(id, "started");
  const lines = streams.watch("web", 10, over.signal);
  const nextStates = async (): Promise<string[] | undefined> =>
    ((await next(lines)) as RegionPart | null)?.machines.map(({ id, state }) => `${String(id)} ${String(state)}`);
  expect(await nextStates()).toEqual(["m1 started", "m2 started", "m3 started"]);
  put("m3", "stopped");
  expect(await nextStates()).toEqual(["m1 started", "m2 started", "m3 stopped"]);
  put("m3", "started");
  expect(await nextStates()).toEqual(["m1 started", "m2 started", "m3 started"]);
});

test("the catalog has the generation, every app without its destroyed machines, the mark, and then changes", async () => {
  expect(() => streams.catalog(over.signal)).toThrow("not caught up");
  hasSynced = true;
  put("m1", "started");
  put("m2", "destroyed");
  const lines = streams.catalog(over.signal);
  const first = [await next(lines), await next(lines), await next(lines)];
  expect(first).toMatchObject([{ generation: 1 }, { app: "web", instances: [{ id: "m1" }] }, { synced: true }]);
  put("m1", "destroyed");
  expect(await next(lines)).toEqual({ app: "web" });
});

test("a stale replica's catalog states its age before the first app, and takes that back once it is current", async () => {
  hasSynced = true;
  staleSinceMs = systemClock.monotonicMs() - 30_000;
  put("m1", "started");
  const lines = streams.catalog(over.signal);
  expect(await next(lines)).toEqual({ generation: 1 });
  expect(((await next(lines)) as { age_ms: number }).age_ms).toBeGreaterThanOrEqual(30_000);
  expect(await next(lines)).toMatchObject({ app: "web" });
  staleSinceMs = undefined;
  expect([await next(lines), await next(lines)]).toEqual([{ age_ms: 0 }, { synced: true }]);
});

test("a caller that has all streams gives one up for another caller", async () => {
  hasSynced = true;
  const [oldest, ...others] = Array.from({ length: 64 }, () => streams.catalog(over.signal, "greedy"));
  for (const lines of [oldest, ...others]) await lines?.next();
  expect(() => streams.catalog(over.signal, "greedy")).toThrow("this caller has its share");
  expect(await next(streams.catalog(over.signal, "modest"))).toEqual({ generation: 1 });
  expect(await oldest?.next()).toMatchObject({ done: true });
});
