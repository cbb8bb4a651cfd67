/**
 * `/placement` answers as it did in 0.5.0, apart from ages and wording. In each cluster, the first agent runs that
 * release and the second runs this checkout, so both see the same history.
 */
import { buildRelease, type Fleet, type FleetOptions, needsRelease } from "@patina/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const RELEASE = "6f3983d82";
const SETTLED = { timeout: 60_000, interval: 500 };
const APPS = ["both", "near", "far", "stopped", "queue", "nobody"];
/** Each has a location, because two routers may rank the regions differently by their round trips. */
const QUERIES = [
  "near=iad",
  "near=iad&max_age=600",
  "near=iad&everywhere=true",
  "near=fra&everywhere=true&max_age=600",
  "near=fra&everywhere=true&max_age=0",
  "near=iad&everywhere=true&require=live",
  "near=iad&regions=fra",
  "near=iad&regions=iad,mars",
  "near=iad&max_age=soon",
];
const INSERT = "INSERT INTO machines (id, app, state, address)";
const IN_IAD = `${INSERT} VALUES ('i1', 'both', 'started', '10.0.0.1:80'), ('i2', 'near', 'started', '10.0.0.2:80'),
  ('i3', 'stopped', 'stopped', '10.0.0.3:80'), ('i4', 'queue', 'started', '')`;
const IN_FRA = `${INSERT} VALUES ('f1', 'both', 'started', '10.1.0.1:80'), ('f2', 'far', 'started', '10.1.0.2:80'),
  ('f3', 'stopped', 'started', '10.1.0.3:80')`;
const OVERSIZED = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1010)
  ${INSERT} SELECT 'large-' || i, 'large', 'started', '10.2.0.1:' || i FROM n`;

let fleet: Fleet;

async function startMixed(
  hosts: Record<string, number>,
  mixed: readonly string[],
  options: FleetOptions = {},
): Promise<void> {
  fleet = await startQuietFleet(hosts, {}, { ...options, release: buildRelease(RELEASE) });
  onTestFinished(async () => fleet.stop());
  for (const cluster of mixed) await fleet.host(`${cluster}-2`).upgrade();
}

async function answerOf(host: string, app: string, query: string): Promise<object> {
  const response = await fleet.host(host).fetch(`/v1/apps/${app}/placement?${query}`);
  const body = JSON.parse(await response.text(), (key, value: unknown) => {
    if (key === "ageMs") return value === 0 ? 0 : "some";
    return ["note", "reason", "detail", "hint"].includes(key) ? "text" : value;
  }) as object;
  return { status: response.status, ...body };
}

/** Proves that the history has reached the state that a comparison is meant to cover. */
async function untilReleased(cluster: string, app: string, expected: object): Promise<void> {
  await expect
    .poll(async () => answerOf(`${cluster}-1`, app, "near=iad&everywhere=true"), SETTLED)
    .toMatchObject(expected);
}

/** Two agents notice a change at different times, so they may differ for a while. */
async function expectSame(clusters: readonly string[], apps = APPS, queries = QUERIES): Promise<void> {
  const compare = async (cluster: string, app: string, query: string): Promise<void> => {
    // A repeated request may be served from a cached response.
    for (let repeat = 0; repeat < 3; repeat++) {
      const [released, current] = await Promise.all([1, 2].map(async (n) => answerOf(`${cluster}-${n}`, app, query)));
      expect(current, `${app}?${query} in ${cluster}`).toEqual(released);
    }
  };
  for (const cluster of clusters)
    for (const app of apps)
      await Promise.all(queries.map(async (query) => vi.waitFor(async () => compare(cluster, app, query), SETTLED)));
}

/** Returns the queries that wait for this write, and for a write that no region has. */
async function write(host: string, sql: string): Promise<string[]> {
  const written = await fleet.client(host).transact([sql]);
  return [`${written.actor_id}:${written.version}`, `${"0".repeat(48)}:1`].map((token) => `near=iad&wait=${token}`);
}

test("routers and workers answer as released, through changes and outages", needsRelease(RELEASE), async () => {
  const both = ["global", "iad"];
  await startMixed({ global: 2, iad: 2, fra: 1 }, both);
  const waits = [...(await write("iad-1", IN_IAD)), ...(await write("fra-1", IN_FRA))];
  await untilReleased("global", "both", { complete: true, endpoints: [{ id: "i1" }, { id: "f1" }] });
  await expectSame(both, APPS, [...QUERIES, ...waits]);

  await write("fra-1", OVERSIZED);
  await untilReleased("global", "large", { regions: [{ leftOut: 10 }] });
  await expectSame(both, ["large"], QUERIES.slice(0, 2));

  await write("iad-1", "UPDATE machines SET state = 'stopped' WHERE app = 'near'");
  await untilReleased("global", "near", { regions: [{ class: "standby" }] });
  await expectSame(both, ["near"]);

  fleet.host("fra-1").freeze();
  await untilReleased("global", "far", { regions: [{ source: "kept", grade: "stale", contact: "lost" }] });
  await expectSame(both);

  await fleet.killAgents("fra");
  await fleet.killAgents("global");
  await untilReleased("iad", "far", { regions: [{ source: "kept" }], missing: [{ region: "(all others)" }] });
  await expectSame(["iad"]);

  // The restarted routers have never seen fra's machines, but the workers still have them.
  await fleet.startAgents("global");
  await untilReleased("global", "far", { regions: [{ source: "index", contact: "lost" }] });
  await untilReleased("iad", "far", { regions: [{ source: "kept" }], missing: [{ region: "fra" }] });
  await expectSame(both);
});

test("standalone workers answer as released", needsRelease(RELEASE), async () => {
  await startMixed({ iad: 2 }, ["iad"], { initFlags: ["--standalone"] });
  const waits = await write("iad-1", IN_IAD);
  await untilReleased("iad", "nobody", { result: "absent" });
  await expectSame(["iad"], APPS, [...QUERIES, ...waits]);

  await write("iad-2", OVERSIZED);
  await write("iad-1", "DELETE FROM machines WHERE app = 'near'");
  await untilReleased("iad", "large", { regions: [{ leftOut: 10 }] });
  await expectSame(["iad"], ["near", "large"]);
});
