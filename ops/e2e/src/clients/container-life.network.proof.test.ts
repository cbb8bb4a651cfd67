/**
 * Takes real containers through their lives, under Podman and under Docker. After each step, real requests, the lookups,
 * `status`, the alert rules and the dashboard must agree.
 */
import { join } from "node:path";
import { needsAll } from "@patina/base/testing";
import {
  needsDocker,
  needsPodman,
  needsRealNetwork,
  PATINA,
  startBrowser,
  startDocker,
  startPodman,
  startProgram,
  until,
} from "@patina/testkit";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ContainerSite, SITE_NEEDS } from "../testing/container-site.js";
import { startQuietFleet } from "../testing/fleets.js";

const SOON = { timeout: 45_000, interval: 500 };
const PICTURES = process.env["PATINA_SCREENSHOTS"];
const OUT_OF_MEMORY = /ran out of memory/;
const CRASHED = /the container exited with status 3/;
let site: ContainerSite;
let page: Page;
let appUrl: string;

/** `serving` lists the containers that should get traffic. With a `reason`, exactly one other should be failing. */
type Step = readonly [name: string, act: () => unknown, serving: readonly string[], reason?: RegExp];

const STEPS: readonly Step[] = [
  ["a first container", async () => site.start("v1", "serve"), ["v1"]],
  ["a slow start", async () => site.start("v2", "", "--label=patina.check=tcp every=500ms"), ["v1"], /ECONNREFUSED/],
  ["the end of the slow start", () => site.order("v2", "serve"), ["v1", "v2"]],
  ["a failing check", () => site.setPage("v1", false), ["v2"], /404/],
  ["a recovery", () => site.setPage("v1", true), ["v1", "v2"]],
  ["a pause", async () => site.engine.run("pause", "v2"), ["v1"]],
  ["the end of the pause", async () => site.engine.run("unpause", "v2"), ["v1", "v2"]],
  ["a crash", () => site.order("v2", "exit 3"), ["v1"], CRASHED],
  ["a restart of the registrar, which finds a leftover container", restartWithLeftover, ["v1"], CRASHED],
  // The check is so rare that only the restart itself can take the traffic away in the next step.
  [
    "a replacement",
    async () => site.start("v3", "serve", "--restart=always", "--label=patina.check=http:/ every=1h"),
    ["v1", "v3"],
  ],
  ["a restart with a slow start", () => site.order("v3", ": > /own/order; exit 3"), ["v1"], /ECONNREFUSED/],
  [
    "a crash loop",
    () => site.order("v3", "/busybox sleep 2; exit 3"),
    ["v1"],
    /keeps restarting: it exited with status 3/,
  ],
  ["the end of the crash loop", () => site.order("v3", "serve"), ["v1", "v3"]],
  ["a requested stop", async () => site.engine.run("stop", "v3"), ["v1"]],
  ["a finished job", async () => serveAndThen("job", "exit 0"), ["v1"]],
  [
    "a memory kill",
    async () => serveAndThen("big", "exec /busybox tail /dev/zero", "--memory=32m", "--memory-swap=32m"),
    ["v1"],
    OUT_OF_MEMORY,
  ],
  ["a rolling deploy's new container", async () => site.start("v4", "serve"), ["v1", "v4"]],
  ["the stop of the old container", async () => site.engine.run("stop", "v1"), ["v4"]],
  ["a crash of the last container", () => site.order("v4", "exit 3"), [], CRASHED],
];

async function restartWithLeftover(): Promise<void> {
  await site.registrar.kill();
  await site.start("leftover", "exit 1");
  await site.engine.run("wait", "leftover");
  site.registrar.launch();
  await expect.poll(async () => (await site.host.client.query("SELECT id FROM machines")).rows, SOON).toHaveLength(3);
}

async function serveAndThen(name: string, order: string, ...flags: readonly string[]): Promise<void> {
  await site.start(name, "serve", ...flags);
  await expect.poll(async () => (await site.lookups()).api, SOON).toContain(name);
  site.order(name, order);
  await site.engine.run("wait", name);
}

async function expectAgreement(serving: readonly string[], reason: RegExp | undefined): Promise<void> {
  await expect.poll(async () => site.lookups(), SOON).toEqual({ api: serving, dns: serving, consul: serving });
  await expect.poll(async () => site.answering(), SOON).toEqual(serving);

  await page.goto(appUrl);
  const table = page.locator('[aria-label="Machines"]');
  await expect.poll(async () => table.innerText(), SOON).toMatch(reason ?? /iad-1/);
  await expect.poll(async () => table.locator(".badge.bad").allInnerTexts(), SOON).toEqual(reason ? ["failing"] : []);

  const isDown = serving.length === 0;
  const alerts = [...(reason ? ["PatinaAppMostlyFails"] : []), ...(isDown ? ["PatinaAppDown", "PatinaAppFails"] : [])];
  await expect.poll(async () => site.alertMismatch(alerts), SOON).toBe("");

  if (reason === undefined) await expect.poll(status, SOON).toContain("The fleet is healthy");
  else await expect.poll(status, SOON).toMatch(isDown ? /down.*shop/ : /shop \(1 of 2 healthy/);
}

async function status(): Promise<string> {
  const { stdout } = await site.fleet.patina("status");
  return stdout.replaceAll(/\s+/g, " ");
}

for (const [engineName, needsEngine, startEngine] of [
  ["Podman", needsPodman(), startPodman],
  ["Docker", needsDocker(), startDocker],
] as const) {
  describe(`under ${engineName}`, needsAll(SITE_NEEDS, needsRealNetwork("chromium"), needsEngine), () => {
    const stops: (() => Promise<unknown>)[] = [];

    beforeAll(async () => {
      const settings = { "consul.anonymous": "read", checkpoint: undefined };
      const fleet = await startQuietFleet({ iad: 1 }, settings, { network: "real", initFlags: ["--standalone"] });
      stops.push(async () => fleet.stop());
      const engine = await startEngine(["nsenter", `--net=${fleet.host("iad-1").dir}/host.net`]);
      site = new ContainerSite(fleet, engine, engineName === "Docker");
      const ui = startProgram(process.execPath, [PATINA, "ui"], fleet.env);
      const browser = await startBrowser();
      stops.push(engine.stop, ui.stop, async () => browser.close());
      await until(ui.output, async () => ui.output().includes("?key="), SOON.timeout);
      const login = new URL(/http\S+\?key=\S+/.exec(ui.output())?.[0] ?? "");
      page = await browser.newPage();
      await page.goto(login.href);
      appUrl = `${login.origin}/ui/apps/shop`;
    });
    afterAll(async () => {
      for (const stop of stops.toReversed()) await stop();
    });

    test.for(STEPS)("%s", async ([name, act, serving, reason]) => {
      await act();
      // Podman 4.3 may not set `OOMKilled`. The exit then looks like that of `podman kill`, which is no failure.
      const isUntold =
        reason === OUT_OF_MEMORY &&
        engineName === "Podman" &&
        (await site.engine.run("inspect", "--format={{.State.OOMKilled}}", "big")).trim() === "false";
      await expectAgreement(serving, isUntold ? undefined : reason);
      if (PICTURES !== undefined) await page.screenshot({ path: join(PICTURES, `${engineName}, ${name}.png`) });
    });

    test("a Compose service whose name another project uses in the region", async () => {
      const sql = "INSERT INTO machines (id, app, state, meta) VALUES ('elsewhere', 'db', 'started', ?)";
      await site.host.client.transact([[sql, ['{"patina_compose_project":"blog"}']]]);
      await site.startWithoutApp(
        "db",
        "serve",
        "--label=com.docker.compose.service=db",
        "--label=com.docker.compose.project=shop",
      );
      await expect.poll(status, SOON).toContain("the Compose projects blog, shop share the app db");
    });
  });
}
