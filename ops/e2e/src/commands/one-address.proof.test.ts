/** The command on a host outside the fleet's network, which reaches one agent through a tunnel. */
import { API } from "@patina/contract";
import { MEMBERS_TABLE_NAME, rowsTable } from "@patina/database";
import { type CommandResult, type Fleet, type Host, outputOf, PATINA, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { tunnelTo } from "../testing/tunnels.ts";

let fleet: Fleet;
let laptop: Host;
const tunnels = new Map<string, Awaited<ReturnType<typeof tunnelTo>>>();

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 });
  await fleet.machines.spread("web", 3, fleet.workers);
  await untilConsistent(fleet, 60_000);
  for (const name of ["iad-2", "global-1"]) tunnels.set(name, await tunnelTo(fleet.host(name)));
  laptop = fleet.blankHost("fra");
  await fleet.cutOff([laptop]);
});
afterAll(async () => {
  for (const { close } of tunnels.values()) close();
  await fleet.stop();
});

async function through(name: string, ...args: readonly string[]): Promise<CommandResult> {
  const { PATINA_IDENTITY, XDG_CONFIG_HOME } = fleet.env;
  return laptop.run([process.execPath, PATINA, ...args], {
    PATINA_ADDR: tunnels.get(name)?.url,
    PATINA_IDENTITY,
    XDG_CONFIG_HOME,
  });
}

test("through a worker, the command does what that worker can, and says what it cannot reach", async () => {
  const [query, resolved, drained, status, far] = await Promise.all([
    outputOf(through("iad-2", "query", "--region", "iad", "SELECT count(*) FROM machines")),
    outputOf(through("iad-2", "apps", "resolve", "web")),
    outputOf(through("iad-2", "workers", "resume", "iad-1", "--region", "iad")),
    through("iad-2", "status"),
    through("iad-2", "apps", "list"),
  ]);
  expect([query, resolved, drained]).toEqual([
    expect.stringMatching(/iad +2/),
    expect.stringMatching(/fra +web-3/),
    expect.stringContaining("iad-1 in iad gets traffic"),
  ]);
  expect([status.status, status.stdout]).toEqual([0, expect.stringMatching(/iad +2 of 2[^]*global +\? of 1/)]);
  expect(status.stdout).toContain("global has 1 agent that this host cannot reach, so their state is unknown");
  expect([far.status, far.stderr]).toEqual([
    4,
    expect.stringContaining("this host cannot reach the global tier, which may still be running"),
  ]);
});

test("through a tunnel, a host that may run is not revoked without --force", async () => {
  await outputOf(fleet.provision("list"));
  const dir = fleet.env["PATINA_FLEET_DIR"] ?? "";
  const refused = await through("iad-2", "workers", "remove", "global-1", "--global", "--revoke", "--dir", dir);
  expect([refused.status, refused.stderr]).toEqual([4, expect.stringContaining("global-1 may still be running")]);
  expect((await fleet.client("iad-2").call(API.listRevocations)).revocations).toEqual([]);
});

test("through a tunnel, a cluster that runs out of reach is neither restored nor retired", async () => {
  await outputOf(fleet.provision("list"));
  for (const name of ["global-1", "fra-1"]) await fleet.client(name).call(API.createCheckpoint);
  const files = ["--dir", fleet.env["PATINA_FLEET_DIR"] ?? "", "--out", laptop.dir];
  const FRA = ["--region", "fra"];
  const results = await Promise.all([
    through("iad-2", "region", "restore", "--global", "--from", "latest"),
    through("iad-2", "members", ...FRA),
    through("global-1", "region", "retire", ...FRA, ...files),
    through("global-1", "region", "rollback", ...FRA, "--to", "latest"),
    through("global-1", "region", "restore", ...FRA, "--from", "latest", "--replace", "--dry-run"),
  ]);
  expect(results.map(({ status, stderr }) => [status, stderr])).toEqual([
    [4, expect.stringContaining("cannot reach global, which may still be running")],
    [4, expect.stringContaining("cannot reach region fra, which may still be running")],
    [2, expect.stringContaining("it responds to the routers")],
    [4, expect.stringContaining("cannot reach fra, which may still be running")],
    [0, expect.stringContaining("switch 1 agent that this host cannot reach and that may be RUNNING")],
  ]);
  expect(await fleet.client("global-1").call(API.getPendingRestore)).toEqual({ pending: null, takes_turns: true });
});

test("through a router, it queries the regions, and tells an agent that is down from one that it cannot reach", async () => {
  const [query, well] = await Promise.all([
    outputOf(through("global-1", "query", "SELECT count(*) AS n FROM machines")),
    through("global-1", "status"),
  ]);
  expect(query).toMatch(/region +n\nfra +1\niad +2\n/);
  expect([well.status, well.stdout]).toEqual([
    0,
    expect.stringMatching(/fra +1 of 1[^]*iad +2 of 2[^]*global +1 of 1/),
  ]);
  await fleet.host("iad-1").stop();
  await expect
    .poll(async () => through("global-1", "status"), { timeout: 90_000 })
    .toMatchObject({ status: 7, stdout: expect.stringContaining("iad iad-1 is stopped") });
});

test("a tunnel gives no credential to a server that the fleet's authorities have not certified", async () => {
  const args = [process.execPath, PATINA, "members", "--addr", tunnels.get("iad-2")?.url ?? ""] as const;
  const other = { PATINA_CA: `${fleet.authority("fra")}/ca.crt`, PATINA_TOKEN: "secret", XDG_CONFIG_HOME: laptop.dir };
  expect(await laptop.run(args, other)).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("the cluster's CA"),
  });
});

test("a rollback through one worker keeps the others as members, so their machines stay listed", async () => {
  await fleet.host("iad-1").restart();
  const isAlive = async (): Promise<boolean> =>
    (await fleet.client("iad-2").call(API.listMembers)).members.some(({ state }) => state === "alive");
  await until("iad-1 is back", isAlive, 60_000);
  await fleet.client("iad-2").call(API.createCheckpoint);
  await outputOf(through("iad-2", "region", "rollback", "--region", "iad", "--to", "latest"));
  const { rows } = await fleet.client("iad-2").query(`SELECT node FROM ${rowsTable(MEMBERS_TABLE_NAME)}`);
  expect(rows.join()).not.toContain("/dropped");
});
