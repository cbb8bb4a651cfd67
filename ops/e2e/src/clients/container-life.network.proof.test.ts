/**
 * Takes real containers through their lives, under the Docker and the Podman of Debian 12, Debian 13 and Debian's next
 * release. After each step, real requests, the lookups, `status`, the alert rules and the dashboard must agree. They
 * must do so again after a restart of the registrar.
 */
import { needsAll, thisPartOf } from "@patina/base/testing";
import { needsSystemdHosts, PACKAGED_ENGINES, seconds, succeeds, until } from "@patina/testkit";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { ContainerSite } from "../testing/container-site.ts";
import { type Outcome, type Situation, SITUATIONS } from "../testing/container-situations.ts";
import { expectAgreement, expectOnDashboard, type Finding, SOON, VIEWS_NEED } from "../testing/shop-views.ts";

const NEEDS = needsAll(needsSystemdHosts(), VIEWS_NEED);
const LONG = { timeout: 600_000 };
/** The registrar judges an exit or a start again after ten seconds. */
const LASTS_MS = 13_000;
let site: ContainerSite;

async function play(situation: string, steps: Situation["steps"]): Promise<void> {
  for (const [name, act, outcome] of steps) {
    const actedAtMs = performance.now();
    await act(site);
    await site.pinBridgeAddress();
    await expectAgreement(site.views, name, outcome);
    if (outcome.mustLast === true) await expectToLast(name, outcome, actedAtMs + LASTS_MS);
    await expectOnDashboard(site.views, name, outcome);
    await site.views.takePicture(`${site.engine.program} ${site.version}, ${situation}, ${name}`);
    await site.restartRegistrar();
    await expectAgreement(site.views, `${name}, and the registrar's restart`, outcome);
  }
}

async function expectToLast(step: string, outcome: Outcome, untilMs: number): Promise<void> {
  const look = async (): Promise<unknown> => [await site.views.lookups(), await site.views.verdict()];
  const first = await look();
  while (performance.now() < untilMs) expect(await look(), `${step}, a little later`).toEqual(first);
  await expectAgreement(site.views, `${step}, a little later`, outcome);
}

/** Runs `status` again and again during the work, and returns the warnings that it has shown. */
async function warningsDuring(work: () => Promise<void>): Promise<Finding[]> {
  const warnings = new Map<string, Finding>();
  const state = { isOver: false };
  const watch = async (): Promise<void> => {
    while (!state.isOver)
      for (const finding of (await site.views.findings()) ?? [])
        if (finding.severity !== "note") warnings.set(finding.text, finding);
  };
  await Promise.all([watch(), work().finally(() => (state.isOver = true))]);
  return [...warnings.values()];
}

async function expectSituation({ name, isOrdinary = false, steps }: Situation): Promise<void> {
  // The previous situation's warnings can last until this one's first step has settled.
  await play(name, steps.slice(0, 1));
  const playRest = async (): Promise<void> => play(name, steps.slice(1));
  if (isOrdinary) expect(await warningsDuring(playRest)).toEqual([]);
  else await playRest();
}

/** Each fresh container passes its check, and gets traffic, before it crashes. */
async function expectFlappingToShow(): Promise<void> {
  await site.installQuadlet("v1", "serve", "always");
  await site.host.run("systemctl start v1");
  await expectAgreement(site.views, "a unit", { serving: ["v1"] });
  site.order("v1", "serve; /busybox sleep 4; exit 3");
  await expect.poll(async () => site.views.verdict(), SOON).not.toBe("healthy");
  const restarts = async (): Promise<number> => Number(await site.host.run("systemctl show --value -p NRestarts v1"));
  const verdicts = new Set<string>();
  for (const count of [3, 5]) {
    const hasRestarted = async (): Promise<boolean> => {
      verdicts.add(await site.views.verdict());
      return (await restarts()) >= count;
    };
    await until(`the unit has restarted ${count} times`, hasRestarted, SOON.timeout);
    await site.restartRegistrar();
    await site.untilListed("v1");
  }
  expect(["down", "mostly failing"]).toEqual(expect.arrayContaining([...verdicts]));
  site.order("v1", "serve");
  await expectAgreement(site.views, "the end of the loop", { serving: ["v1"] });
}

async function expectAddressToFollow(): Promise<void> {
  await site.reset("--internal");
  await site.cli(`network create --subnet=10.90.0.0/24 ${site.isDocker ? "" : "--disable-dns"} back`);
  await site.run("v1", "serve", { flags: "--network=back --ip=10.90.0.10 --label=patina.port=80" });
  const hosts = async (): Promise<string[]> => (await site.views.endpoints()).map(({ host }) => host);
  await expect.poll(hosts, SOON).toEqual(["10.90.0.10"]);
  await site.cli("network disconnect back v1");
  await site.cli("network connect --ip=10.90.0.11 back v1");
  const tookMs = await until("the new address", async () => String(await hosts()) === "10.90.0.11", SOON.timeout);
  console.log(`${site.engine.program} ${site.version}: a new address was listed after ${seconds(tookMs)}`);
}

/** Prints how long a container with the default check interval is out of traffic. */
async function expectTrafficAfterRestart(): Promise<void> {
  await site.run("v1", "serve", { flags: "--restart=unless-stopped", check: "http:/" });
  // If Docker exits before the registrar has seen the container stop, the machine stays in the list as unreachable.
  const isListed = async (): Promise<boolean> => (await site.views.endpoints()).some((it) => it.health === "passing");
  await site.untilListed("v1");
  for (let round = 0; round < 3; round++) {
    await site.host.run("systemctl reset-failed && systemctl stop docker.socket docker");
    await expect.poll(isListed, SOON).toBe(false);
    const [answersMs, listedMs] = await Promise.all([
      until("v1 answers", async () => (await site.views.answering()).length > 0, SOON.timeout),
      until("v1 is listed", isListed, SOON.timeout),
      site.host.run("systemctl start docker"),
    ]);
    console.log(`docker ${site.version}: answers after ${seconds(answersMs)}, listed after ${seconds(listedMs)}`);
  }
}

/** The registrar sees no stop request in a shutdown, and the servers exit with 1. */
async function expectQuietReboot(): Promise<void> {
  await site.run("v1", "serve", { flags: "--restart=always", stopStatus: 1 });
  await site.run("v2", "serve", { stopStatus: 1 });
  if (site.isDocker) await site.run("v3", "serve", { flags: "--restart=unless-stopped" });
  else await site.installQuadlet("v3", "serve", "always").then(async () => site.host.run("systemctl start v3"));
  await expectAgreement(site.views, "before the reboot", { serving: ["v1", "v2", "v3"] });
  // This row stands for another host, without which the reboot would really take the app down.
  await site.exec("INSERT INTO machines (id, app, state, address) VALUES ('other', 'shop', 'started', '10.0.0.7:80')");
  const warnings = await warningsDuring(async () => {
    await site.host.reboot();
    await until("the agent answers", async () => succeeds(site.views.lookups()), SOON.timeout);
    for (const name of ["v1", "v3"]) await site.untilListed(name);
    await site.exec("DELETE FROM machines WHERE id = 'other'");
    await expectAgreement(site.views, "after the reboot", { serving: ["v1", "v3"] });
    await expectToLast("after the reboot", { serving: ["v1", "v3"] }, performance.now() + LASTS_MS);
  });
  expect(warnings.filter(({ name }) => name.endsWith("-apps"))).toEqual([]);
}

async function expectClashToShow(): Promise<void> {
  const meta = '{"patina_compose_project":"blog"}';
  await site.exec(`INSERT INTO machines (id, app, state, meta) VALUES ('blog-db', 'db', 'started', '${meta}')`);
  await site.run("db", "serve", {
    app: "--label=com.docker.compose.service=db --label=com.docker.compose.project=shop",
  });
  await expect.poll(async () => site.views.verdict(), SOON).toContain("projects blog, shop share the app db");
}

for (const engine of thisPartOf(PACKAGED_ENGINES)) {
  describe(`${engine.program} of ${engine.software.suite}`, NEEDS, () => {
    beforeAll(async () => {
      site = await ContainerSite.start(engine);
      console.log(`${engine.software.suite} has ${engine.program} ${site.version}`);
      for (const { name, whyNot } of SITUATIONS)
        if (whyNot?.(engine) !== undefined) console.log(`left out: ${name} (${whyNot(engine)})`);
      return site.stop;
    });
    beforeEach(async ({ onTestFailed }) => {
      const sinceMs = Date.now();
      onTestFailed(async () => console.log(await site.evidence(sinceMs)));
      await site.reset();
      await expectAgreement(site.views, "the beginning", { serving: [] });
    });

    // A skipped test would mean that this computer lacks something, and the part would not count as passed.
    const onlyUnder = (program: string): string[] => [engine.program].filter((it) => it === program);
    for (const situation of SITUATIONS.filter((it) => it.whyNot?.(engine) === undefined))
      test(situation.name, LONG, async () => expectSituation(situation));
    test.for(onlyUnder("podman"))("a Quadlet that serves between its crashes", expectFlappingToShow);
    test.for(onlyUnder("docker"))("traffic returns after Docker's restart", expectTrafficAfterRestart);
    test("a container that changes its address", expectAddressToFollow);
    test("a drained reboot", LONG, expectQuietReboot);
    test("a Compose service whose name another project uses in the region", expectClashToShow);
  });
}
