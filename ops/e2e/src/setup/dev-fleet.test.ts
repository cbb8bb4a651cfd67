/** The fleet of `npm start`, whose data directories and supervisor are at hand: a restore stops, replaces and starts its agents. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { digestsOf, isEqual, readFleet, waitUntilConsistent } from "@patina/fleet";
import { DevFleet, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { callOf } from "../testing/callers.js";

const dir = mkdtempSync(join(tmpdir(), "patina-dev-"));
let fleet: DevFleet;

const file = () => readFleet(join(dir, "fleet/fleet.json"));
const agents = (region: string) => must(fleet.file.regions[region], region);
const client = (cluster: string, i: number) => new PatinaClient(fleet.api(cluster, i));
const insert = (id: string, app: string) => [
  "INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')",
  [id, app],
];
const equal = async (region: string) =>
  until(`${region} is equal`, async () => isEqual(await digestsOf(region, agents(region))));
const resolve = async (app: string) =>
  API.getPlacement
    .answer()
    .parse(await client("global", 0).request(`/v1/apps/${app}/placement`, { accept: [404, 503] }));

beforeAll(async () => {
  fleet = await DevFleet.start(dir, 300, { PATINA__CHECKPOINT__SCHEDULE: "off" });
  for (const region of ["iad", "fra", "syd"]) await client(region, 0).transact([insert(`m-${region}`, "web")]);
}, 150_000);

afterAll(async () => {
  await fleet.stop();
  rmSync(dir, { recursive: true });
});

test("its agents also serve HTTPS as localhost", async () => {
  const url = `${fleet.api("iad", 0).replace("http://127.0.0.1", "https://localhost")}/livez`;
  const ca = readFileSync(join(dir, "fleet/iad/authority/ca.crt"), "utf8");
  expect(await callOf({ method: "GET", url, ca })).toMatchObject({ status: 200 });
});

describe("restoring a region from a checkpoint", { timeout: 90_000 }, () => {
  test("after the loss of all data directories gives the same digest and a new generation", async () => {
    await equal("iad");
    const [before] = await digestsOf("iad", agents("iad"));
    expect((await fleet.patina("checkpoint", "create")).status).toBe(0);
    const { status, stdout } = await fleet.patina("checkpoint", "verify");
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^iad .* objects\nfra .* objects\n/)]);
    await new PatinaClient(fleet.file.control).request("/clusters/iad/stop", { method: "POST" });
    for (const { node_dir: nodeDir } of agents("iad")) rmSync(nodeDir, { recursive: true });
    const restored = await fleet.patina("region", "restore", "iad", "--from", "latest", "-o", "json");
    expect(restored.stderr).not.toContain("internal");
    expect(restored.status).toBe(0);
    const { generation } = JSON.parse(restored.stdout) as { generation: number };
    expect(generation).toBe(2);
    await equal("iad");
    expect((await digestsOf("iad", agents("iad"))).map(({ digest }) => digest)).toEqual(Array(3).fill(before?.digest));
    await client("iad", 1).transact([insert("after", "after")]);
    await until("the new app is found", async () => (await resolve("after")).result === "found");
    expect(await waitUntilConsistent(file(), client("global", 0), 20_000)).toBeUndefined();
  });

  test("replaces existing data only with `--replace`, and keeps the old data", async () => {
    const refused = await fleet.patina("region", "restore", "iad", "--from", "latest");
    expect(refused.status).toBe(6);
    expect(refused.stderr).toContain("data-dir-not-empty");
    const replaced = await fleet.patina("region", "restore", "iad", "--from", "latest", "--replace", "-o", "json");
    expect(replaced.status).toBe(0);
    const { generation, agents: list } = JSON.parse(replaced.stdout) as {
      generation: number;
      agents: { quarantine: string }[];
    };
    expect(generation).toBe(3);
    for (const { quarantine } of list) expect(quarantine).toContain("replaced-by-generation-3");
    expect((await client("iad", 0).query("SELECT 1 FROM machines WHERE id = 'after'")).rows).toEqual([]);
    await until(
      "what came after the checkpoint is withdrawn",
      async () => (await resolve("after")).result === "absent",
    );
  });

  test("finds damage in a checkpoint, and refuses to restore from it without changing anything", async () => {
    const { patina } = fleet;
    expect((await patina("checkpoint", "create", "--region", "syd")).status).toBe(0);
    rmSync(join(dir, "fleet/checkpoints/v1/syd/img"), { recursive: true });
    expect((await patina("checkpoint", "verify", "latest", "--region", "syd")).status).toBe(7);
    const restore = await patina("region", "restore", "syd", "--from", "latest", "--replace");
    expect(restore.status).toBe(7);
    expect(restore.stderr).toContain("checkpoint-damaged");

    await until("the region is as it was", async () => (await patina("verify", "--region", "syd")).status === 0);
  });
});
