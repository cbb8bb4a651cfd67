/** A worker's name belongs to one host at a time, and each machine to the host that it came from. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT } from "@patina/base";
import { Fleet, type Host, outputOf, PATINA, until, untilJoined } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectPassing, machineIds, SOON } from "../testing/workers.ts";

const NAME = "iad-2";
const [KEPT, ENDED] = [`${NAME}/file/kept`, `${NAME}/file/ended`];
const ALL = ["a", "b", "c", "d", KEPT, ENDED];
let fleet: Fleet;
let router: Host;
let elder: Host;
let newcomer: Host;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
  [router, elder] = [fleet.host("global-1"), fleet.host(NAME)];
  for (const id of ALL) await put(elder, id);
  newcomer = await addWaiting();
});
afterAll(async () => fleet.stop());

/** A new host is not ready while an older one has its name. */
async function addWaiting(): Promise<Host> {
  const host = await fleet.install("iad", { settings: { worker: NAME } });
  host.launch();
  const isWaiting = async (): Promise<boolean> =>
    JSON.stringify(await host.readiness()).includes("belongs to an older host");
  await until("it waits for its name", isWaiting, SOON.timeout);
  await untilJoined(fleet.hosts("iad"));
  expect(await host.readiness()).toMatchObject({ ready: false });
  return host;
}

async function put({ client }: Host, id: string): Promise<unknown> {
  const body = { id, app: "web", worker: NAME, state: "started", address: "127.9.0.1:80" };
  return client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function expectProblem(host: Host, text: string): Promise<void> {
  await expect.poll(async () => JSON.stringify(await host.readiness()), SOON).toContain(text);
  expect(await fleet.patina("status")).toMatchObject({
    status: EXIT.findings,
    stdout: expect.stringContaining(text) as unknown,
  });
}

/** While the elder is dead, and the newcomer runs. */
async function expectToldApart(): Promise<void> {
  const placeOf = ({ api }: Host): string => `node \\w{8} at ${new URL(api).host}`;
  const advice = `${placeOf(newcomer)}, which is running.*workers remove ${NAME} --former --region iad`;
  expect((await fleet.patina("status")).stdout).toMatch(
    new RegExp(`${NAME} \\(${placeOf(elder)}\\) does not answer.*${advice}`),
  );
  expect(await outputOf(fleet.patina("workers", "list"))).toMatch(/running \((?=.*\w{8} silent)(?=.*\w{8} up)/);
  expect(await newcomer.client.text("/v1/overview?workers=true")).toMatch(
    new RegExp(`${NAME} \\(${placeOf(elder)}\\)","dead"`),
  );
}

test("a newcomer displaces no running holder, also while that restarts", async () => {
  await expect(put(newcomer, "a")).rejects.toMatchObject({ code: "not-owner" });
  await expect(newcomer.client.request("/v1/host/drain", { method: "POST" })).rejects.toMatchObject({
    code: "not-owner",
  });
  await expectProblem(newcomer, "belongs to an older host");
  await elder.stop();
  await expect(put(newcomer, "a")).rejects.toThrow("belongs to an older host");
  await elder.start();
  await expectPassing(router, ALL);
});

test("it vouches for a dead host's machines only once it has written them again, and deletes none", async () => {
  await elder.kill();
  await expectPassing(router, []);
  await expectProblem(newcomer, "get no traffic: a, b, c, d");
  await expectToldApart();
  await put(newcomer, "a");
  await newcomer.client.transact([["UPDATE machines SET state = 'started' WHERE id LIKE 'b%'", []]]);
  const dir = join(fleet.dir, "services");
  mkdirSync(dir);
  writeFileSync(
    join(dir, "kept.json"),
    JSON.stringify({ service: { id: "kept", name: "web", address: "127.9.0.1", port: 80 } }),
  );
  newcomer.startService("registrar", [
    process.execPath,
    PATINA,
    "register",
    "--agent",
    `unix:${newcomer.socket}`,
    "--services",
    dir,
  ]);
  await expectPassing(router, ["a", "b", KEPT]);
  expect(await machineIds(newcomer)).toEqual(ALL.toSorted());
  await newcomer.killPrograms();
  await newcomer.start();
  await newcomer.client.request("/v1/registrars/file", { method: "DELETE" });
});

test("a host that keeps its certificate keeps its machines and its name, also without its disk", async () => {
  await elder.loseDisk();
  await elder.start();
  await expectPassing(router, ALL);
  await expectProblem(elder, "also runs with the name");
  await put(elder, "a");
  await expect(put(newcomer, "a")).rejects.toMatchObject({ code: "not-owner" });
});

test("a host's drain for its shutdown does not hold for the next one, and an operator removes what it has left", async () => {
  await elder.client.request("/v1/host/drain", { method: "POST" });
  await fleet.untilEqual("iad");
  await fleet.remove(elder);
  await expectPassing(router, ["b", KEPT]);
  const revoking = ["workers", "remove", NAME, "--revoke", "--force", "--dry-run"];
  expect((await fleet.patina(...revoking)).stderr).toMatch(/revoke ALL \d hosts that have had this name/);
  expect(await outputOf(fleet.patina("workers", "remove", NAME, "--former"))).toContain("with 4 rows");
  await expect.poll(async () => machineIds(newcomer), SOON).toEqual(["b", KEPT]);
});

test("an operator lets a new host adopt the machines", async () => {
  // More than one transaction takes.
  const meta = JSON.stringify({ note: "x".repeat(20_000) });
  for (let batch = 0; batch < 3; batch++) {
    const body = Array.from({ length: 80 }, (_, n) => ({ id: `job-${batch}-${n}`, app: "jobs", worker: NAME, meta }));
    await newcomer.client.request("/v1/tables/machines/rows", { method: "PUT", body });
  }
  await addWaiting();
  await fleet.remove(newcomer, "kill");
  await expectPassing(router, []);
  await outputOf(fleet.patina("workers", "resume", NAME, "--adopt"));
  await expectPassing(router, ["b", KEPT]);
});

test("a host that replaces another takes writes although it hears no majority", async () =>
  Fleet.with({ hosts: { iad: 2 }, machines: 2 }, async (small) => {
    await small.client("iad-1").request("/v1/checkpoints", { method: "POST", timeoutMs: SOON.timeout });
    await small.killAgents("iad");
    const successor = await small.install("iad", { settings: { worker: "iad-1" } });
    successor.launch();
    const write = async () => successor.client.transact(["REPLACE INTO machines (id, worker) VALUES ('new', 'iad-1')"]);
    await expect.poll(write, { timeout: 90_000 }).toBeDefined();
  }));
