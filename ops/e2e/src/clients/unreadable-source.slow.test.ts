/** A registrar that cannot read its source is reported once, with the remedy, and its old rows stay unhealthy. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { type Fleet, PATINA, type Started, startProgram } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { listenToLeases } from "../testing/leases.ts";

const SOON = { timeout: 40_000, interval: 300 };
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 2 }, {}, { initFlags: ["--standalone"] });
});
afterAll(async () => fleet.stop());

function register(agent: string, ...flags: readonly string[]): Started {
  const started = startProgram(process.execPath, [
    PATINA,
    "register",
    "--agent",
    agent,
    "--state",
    fleet.dir,
    ...flags,
  ]);
  onTestFinished(async () => started.stop());
  return started;
}

async function findingsOf(worker: string): Promise<string[]> {
  const { findings = [] } = await fleet.host(worker).client.call(API.getReadiness);
  return findings.flatMap(({ name }) => (name.includes("registrar") ? name : []));
}

test("a source that was never read gives a warning, and one with rows explains their expired lease", async () => {
  const dir = join(fleet.dir, "services");
  mkdirSync(dir);
  writeFileSync(join(dir, "web.toml"), 'name = "web"\nport = 80\n');
  const agent = await listenToLeases(fleet.host("iad-1").socket, join(fleet.dir, "listening.sock"));
  onTestFinished(agent.stop);
  const ofFiles = register(agent.url, "--services", dir);
  await expect.poll(ofFiles.output, SOON).toContain("web is started");
  await ofFiles.stop();
  renameSync(dir, `${dir}.away`);
  const sentBefore = agent.sent.length;
  register(agent.url, "--services", dir);
  const ofPodman = register(`unix:${fleet.host("iad-2").socket}`, "--docker", join(fleet.dir, "podman.sock"));

  // `patina join` reads the error from this route, long before it becomes a finding.
  await expect
    .poll(async () => (await fleet.client("iad-2").call(API.listRegistrarSources)).sources, SOON)
    .toMatchObject([{ source: "docker", error: expect.stringContaining("ENOENT") as string }]);
  expect(await findingsOf("iad-2")).toEqual([]);

  await expect.poll(async () => findingsOf("iad-2"), SOON).toEqual(["registrar-problems"]);
  await expect.poll(async () => findingsOf("iad-1"), SOON).toEqual(["silent-registrar"]);
  const [status, explained] = await Promise.all([fleet.patina("status"), fleet.patina("apps", "explain", "shop")]);
  expect(status.stdout).toMatch(/^warning +iad iad-2: its registrar cannot read its containers: .*ENOENT/m);
  expect(status.stdout).toMatch(/^problem +iad iad-1: .*unhealthy. The registrar cannot read .* Create or mount/m);
  expect(explained.stdout).toMatch(/iad iad-2: its registrar .*systemctl enable --now podman.socket/);
  // Only a renewal could make the old rows healthy, at an agent of any release.
  const requests = new Set(agent.sent.slice(sentBefore).map(({ request }) => request));
  expect([...requests]).toEqual(["PUT /v1/registrars/file/failure"]);

  renameSync(`${dir}.away`, dir);
  await ofPodman.stop();
  for (const worker of ["iad-1", "iad-2"]) await expect.poll(async () => findingsOf(worker), SOON).toEqual([]);
});

test("a registrar says that it ignores DOCKER_HOST", async () => {
  // It reads no engine until it has reached its agent, which does not exist.
  const args = [PATINA, "register", "--docker", "--agent", `unix:${join(fleet.dir, "no-agent.sock")}`];
  const started = startProgram(process.execPath, args, { DOCKER_HOST: `unix://${join(fleet.dir, "other.sock")}` });
  onTestFinished(async () => started.stop());
  await expect.poll(started.output, SOON).toContain("ignores DOCKER_HOST");
});
