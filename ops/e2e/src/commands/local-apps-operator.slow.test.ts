/** What an operator sees of a local app: in `status` and the metrics, in previews, in `explain`, and before a move. */
import { API } from "@patina/contract";
import { factsOfFleet, judgeFleet } from "@patina/health";
import { type Fleet, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { runSuggested } from "../testing/suggested.ts";
import { SOON } from "../testing/workers.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 });
  const workers = [fleet.host("iad-1"), fleet.host("fra-1")];
  await fleet.machines.start(
    ["db", "web"].flatMap((app) => workers.map((worker) => ({ app, worker, id: `${app}-${worker.cluster}` }))),
  );
});

afterAll(async () => fleet.stop());

const run = async (line: string) => fleet.patina(...line.split(" "));
const screenOf = async (line: string): Promise<string> => (await run(line)).stdout;
const STRANDED = "1 local app would have no endpoints for clients in iad: db";

test("clusters that lack a pattern are named once the change has settled, and the remedy works", async () => {
  await fleet.client("iad-1").call(API.changeLocalApps, { body: { add: ["db"] } });
  await fleet.untilEqual("iad");
  expect(await screenOf("status")).not.toContain("declared local");
  await fleet.skip({ seconds: 31 });
  const router = fleet.host("global-1");
  const onDashboard = async () => judgeFleet(factsOfFleet(await router.client.call(API.getFleetOverview)));
  const lacking = ["fra", "global"].map((cluster) => expect.objectContaining({ name: "missing-local-apps", cluster }));
  await expect.poll(onDashboard, SOON).toEqual(lacking);
  await expect
    .poll(async () => router.metric("patina_conditions", `"missing-local-apps",severity="problem",about="fra"`), SOON)
    .toBe(1);
  const { status, stdout } = await run("status");
  expect([status, stdout]).toEqual([7, expect.stringContaining("db is declared local in iad, but not in fra")]);

  // The region's own record decides, although the routers lack the pattern.
  expect(await screenOf("workers drain iad-1 --dry-run")).toContain(STRANDED);
  expect((await run("region split ewr --region iad --worker iad-2")).stderr).toContain(
    "ewr would not treat db as local",
  );
  await outputOf(run("workers drain iad-1 --wait --grace 0s"));
  expect(await screenOf("apps explain db --near iad")).toMatch(
    /^For clients in iad, db is down .*\ndb is declared local, but clients in fra and clients that ask a router can/,
  );
  await outputOf(run("workers resume iad-1"));
  await runSuggested(fleet, stdout, "apps local add");
  expect(await screenOf("status")).not.toContain("declared local");
});

test("a drain, a split and a move say which region would lack the app", async () => {
  expect(JSON.parse(await screenOf("workers drain iad-1 --dry-run -o json"))).toMatchObject({
    only_here: ["db"],
    local_apps: [{ app: "db", stranded_in: ["iad"] }],
  });
  const left = "iad would be left without a healthy machine of the local app db";
  for (const [line, text] of [
    ["region drain --region iad", STRANDED],
    ["region split ewr --region iad --worker iad-1", left],
    ["region split ewr --region iad --worker iad-2", "ewr would have no machine of the local app db"],
    ["move db-iad --to fra-1", left],
  ] as const)
    expect(await run(line), line).toMatchObject({ status: 2, stderr: expect.stringContaining(text) });
  expect(await run("region split ewr --region iad --worker iad-1 --dry-run")).toMatchObject({
    status: 0,
    stderr: expect.stringContaining(left),
  });
});

test("the app is down in the region that has no healthy machine, while a stateless app is only degraded", async () => {
  expect(await outputOf(run("apps explain db"))).toMatch(
    /^For clients in fra, db has 1 endpoint in fra\.\nFor clients in iad, db has 1 endpoint in iad\.\ndb is a local app.*\n\n[^]*sees no fault/,
  );
  await outputOf(run("apps local add ledger"));
  await fleet.machines.start([{ app: "ledger", worker: fleet.host("fra-1"), id: "ledger-fra" }]);
  await expect
    .poll(async () => screenOf("apps explain ledger --near iad"), SOON)
    .toMatch(/^For clients in iad, ledger has no endpoints[^]*Start a machine of ledger in iad/);
  await outputOf(run("workers drain iad-1 --wait --grace 0s"));
  await expect
    .poll(async () => screenOf("status"), SOON)
    .toMatch(/1 app is down: db \(in iad, [^]*only by other regions: web /);
  await expect.poll(async () => fleet.host("global-1").metric("patina_down_apps"), SOON).toBe(1);
  expect(await screenOf("apps list")).toMatch(/db +fra iad, local +down: in iad/);
  expect(await outputOf(run("apps explain db"))).toMatch(
    /^For clients in iad, db is down [^]*db-fra[^]*workers resume iad-1/,
  );
  expect(await outputOf(run("apps explain db --near fra"))).toMatch(
    /^For clients in fra, db has 1 endpoint in fra\.\ndb is/,
  );
  await outputOf(run("workers resume iad-1"));
});

test("after a confirmed move, the app has lost its last endpoint in its old region", async () => {
  await outputOf(run("move db-iad --to fra-1 --yes"));
  await expect.poll(async () => screenOf("status"), SOON).toContain("db lost its last endpoint in iad");
  expect(await screenOf("apps explain db --near iad")).toMatch(/^For clients in iad, db has no endpoints/);
  await fleet.host("global-1").kill();
  expect(await outputOf(run("apps explain db"))).toMatch(
    /^For clients in iad, db has no endpoints.*\nFor clients in fra, db has 2 endpoints[^]*db-iad has moved to fra/,
  );
});
