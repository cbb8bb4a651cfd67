/** Real agents of releases that are no longer supported, beside today's agents and today's command. */
import { EXIT } from "@patina/base";
import { API } from "@patina/contract";
import { factsOfFleet, judgeFleet } from "@patina/health";
import { agentCommand, buildRelease, type Fleet, type Host, LAST_RELEASE, needsRelease, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { listedPatina, startQuietFleet } from "../testing/fleets.ts";
import { expectRows, put } from "../testing/replicas.ts";
import { SOON } from "../testing/workers.ts";

const options = { ...needsRelease("b5eda3d"), timeout: 600_000 };

/** Commands that may use routes or fields which an old agent lacks. None of them may delete a row. */
const COMMANDS = [
  "status",
  "members",
  "events",
  "timeline",
  "apps list",
  "apps explain rows",
  "workers list",
  "workers drain iad-1 --dry-run",
  "workers resume iad-1",
  "workers remove iad-1 --region iad --yes",
  "token create --right operate --region iad",
  "token list --region iad",
  "salvage list --region iad",
  "checkpoint create --region iad",
  "region undo --region iad --to latest --yes",
  "region restore --region iad --from latest --replace --dry-run",
  "move --settle",
];

async function start(release: string): Promise<Fleet> {
  const fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { release, madeBy: release });
  onTestFinished(async () => fleet.stop());
  await put(fleet.host("iad-1"), ["old"]);
  return fleet;
}

async function outdatedIn(fleet: Fleet): Promise<string[]> {
  const { stdout } = await listedPatina(fleet)("status");
  return [...stdout.matchAll(/(\w+-\d): it runs version ([\d.]+\d)/g)]
    .map(([, name, version]) => `${name} ${version}`)
    .sort();
}

// The page misses this member if an agent of 0.4.0 or 0.5.0 reports to the router, because reports carry no version.
test.each([
  ["0.5.0", "6f3983d82"],
  ["0.4.0", "00e4f0f2"],
])("a member of %s replicates, and status reports it until it is upgraded", options, async (version, commit) => {
  const fleet = await start(buildRelease(commit));
  await fleet.host("global-1").upgrade();
  await put(await fleet.add("iad"), ["new"]);
  await expectRows(fleet, ["old", "new"]);
  expect(await outdatedIn(fleet)).toEqual([`iad-1 ${version}`]);

  await fleet.host("iad-1").upgrade();
  expect(await outdatedIn(fleet)).toEqual([]);
});

test("a member of 0.3.0 replicates, and both status and the page report it until it is upgraded", options, async () => {
  const fleet = await start(buildRelease("83e042a2"));
  const [router, old] = [fleet.host("global-1"), fleet.host("iad-1")];
  await router.upgrade();
  await put(await fleet.add("iad"), ["new"]);
  await fleet.add("iad", { release: buildRelease(LAST_RELEASE) });
  await expectRows(fleet, ["old", "new"]);

  expect(await outdatedIn(fleet)).toEqual(["iad-1 0.3.0"]);
  await expect
    .poll(async () => fleet.patina("status"), { ...SOON, interval: 2000 })
    .toMatchObject({
      status: 0,
      stdout: expect.stringContaining("Upgrade Patina on that host"),
    });
  const { findings } = await fleet.client("iad-2").call(API.getWorkerReport, { path: { name: old.name } });
  expect(findings.map(({ name }) => name)).toContain("old-release");
  const onPage = async (): Promise<string[]> =>
    judgeFleet(factsOfFleet(await router.client.call(API.getFleetOverview))).flatMap(({ name, subject }) =>
      name === "old-release" ? subject : [],
    );
  await fleet.host("iad-3").upgrade();
  await expect.poll(onPage, SOON).toEqual([old.name]);

  await old.upgrade();
  expect(await outdatedIn(fleet)).toEqual([]);
  await expect.poll(onPage, SOON).toEqual([]);
});

test(
  "a member of 0.2.0 cannot replicate with today's agents, which fails status and loses no row",
  options,
  async () => {
    const release = buildRelease("84c443d");
    const fleet = await start(release);
    const [old, upgraded] = [fleet.host("iad-1"), await fleet.add("iad", { release })];
    await fleet.untilEqual("iad");
    await upgraded.stop();
    upgraded.command = agentCommand(upgraded.role, upgraded.config, fleet.installed);
    upgraded.launch();
    // Only the agent that was dialed counts the refusal.
    const hasRefused = async ({ client }: Host): Promise<boolean> =>
      (await client.text("/metrics").catch(() => "")).includes('reason="other-release"');
    await until("the stream is refused", async () => (await hasRefused(old)) || hasRefused(upgraded), SOON.timeout);
    await put(old, ["apart"]);
    await expect
      .poll(async () => (await fleet.patina("status")).status, { ...SOON, interval: 2000 })
      .toBe(EXIT.findings);
    expect(await outdatedIn(fleet)).toContain("iad-1 0.2.0");

    await old.upgrade();
    await expectRows(fleet, ["old", "apart"]);
  },
);

test.each([
  ["6f3983d82", "0.5.0"],
  ["00e4f0f2", "0.4.0"],
  ["83e042a2", "0.3.0"],
  ["84c443d", "0.2.0"],
  ["b5eda3d", "0.1.0"],
])("today's commands work or explain their refusal in a fleet of %s", options, async (commit, version) => {
  const fleet = await start(buildRelease(commit));
  expect(await outdatedIn(fleet)).toEqual([`global-1 ${version}`, `iad-1 ${version}`]);
  for (const line of COMMANDS) {
    const { stderr } = await fleet.patina(...line.split(" "));
    expect.soft(stderr, line).not.toMatch(/internal|TypeError|undefined|unknown (option|command)/);
  }
  const timeline = await fleet.patina("timeline");
  expect(timeline).toMatchObject(
    ["0.4.0", "0.5.0"].includes(version) ? { status: 0 } : { stderr: expect.stringContaining("runs an older release") },
  );
  await expectRows(fleet, ["old"]);
});
