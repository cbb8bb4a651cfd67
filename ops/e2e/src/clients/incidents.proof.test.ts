/**
 * Eight incidents, as somebody on call meets them: on the page's first screen in Chromium, in `patina status` with and without a tunnel, and
 * in the metrics. With PATINA_SCREENSHOTS=DIR it also saves what the browser shows.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needs } from "@patina/base/testing";
import { API } from "@patina/contract";
import { type Finding, severityOf, type FindingName } from "@patina/health";
import {
  expectWithin,
  type Fleet,
  type Host,
  outputOf,
  PATINA,
  startBrowser,
  until,
  withoutTls,
} from "@patina/testkit";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { SCHEDULED, startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { runSuggested, undoAsSuggested } from "../testing/suggested.ts";
import { tunnelTo } from "../testing/tunnels.ts";

const SOON = { timeout: 90_000, interval: 500 };
const SHOWN_WITHIN_MS = 20_000;
const PICTURES = process.env["PATINA_SCREENSHOTS"];
/** The text of everything that lies wholly within the window. */
const FIRST_SCREEN = `[...document.querySelectorAll("main h1, main .headline p, main td")]
  .filter((it) => it.getBoundingClientRect().bottom <= innerHeight).map((it) => it.innerText).join("\\n")`;

let fleet: Fleet;
let browser: Browser;
let page: Page;
let laptop: Host;
let tunnel: Awaited<ReturnType<typeof tunnelTo>>;

async function open(path: string, width = 1280): Promise<void> {
  await page.setViewportSize({ width, height: 800 });
  await page.goto(`${withoutTls(fleet.host("global-1").api)}/ui/${path}`);
}

async function expectScreen(name: string, wanted: RegExp, withinMs = SOON.timeout): Promise<void> {
  let shown = "";
  const isShown = async (): Promise<boolean> => wanted.test((shown = await page.evaluate<string>(FIRST_SCREEN)));
  expectWithin(withinMs, await until(() => `the first screen has ${wanted}: ${shown}`, isShown, SOON.timeout));
  if (PICTURES !== undefined) await page.screenshot({ path: join(PICTURES, `${name}.png`), fullPage: true });
}

/** Both ways of the command give these findings first, and one agent's metric has the cause with the same severity. */
async function expectStatus(names: readonly FindingName[], at: string, status: number): Promise<void> {
  const { PATINA_IDENTITY, XDG_CONFIG_HOME } = fleet.env;
  const args = ["status", "-o", "json"];
  const direct = async () => fleet.patina(...args);
  const through = async () =>
    laptop.run([process.execPath, PATINA, ...args], { PATINA_ADDR: tunnel.url, PATINA_IDENTITY, XDG_CONFIG_HOME });
  const wanted = names.map((name) => `${name} ${severityOf(name)}`).sort();
  for (const run of [direct, through]) {
    const look = async () => {
      const ran = await run();
      const findings = (JSON.parse(ran.stdout) as { findings: Finding[] }[]).flatMap((it) => it.findings);
      const found = findings.filter((it) => it.name !== "unreached-agents");
      // All clusters share the store, and the check of their backups needs a write too.
      const isOfOthers = ({ name, cluster }: Finding): boolean =>
        name === "unrestorable-backup" || (name === "failing-checkpoints" && cluster !== "iad");
      const lines = found.filter((it) => !(names.includes("failing-checkpoints") && isOfOthers(it)));
      return [ran.status, lines.map(({ name, severity }) => `${name} ${severity}`).sort()];
    };
    await expect.poll(look, SOON).toEqual([status, wanted]);
  }
  const cause = names.at(-1) ?? "unnamed";
  const metric = async () =>
    fleet.host(at).metric("patina_conditions", `finding="${cause}",severity="${severityOf(cause)}"`);
  await expect.poll(metric, SOON).toBeGreaterThan(0);
}

/** Checks the first page on a desktop and a phone, and `patina status`. Returns what the command prints. */
async function firstScreens(name: string, wanted: RegExp): Promise<string> {
  for (const width of [375, 1280]) {
    await open("", width);
    await expectScreen(`${name}-${width}`, wanted);
  }
  let printed = "";
  await expect.poll(async () => (printed = (await fleet.patina("status")).stdout), SOON).toMatch(wanted);
  return printed;
}

/** Runs the SQL at iad-2, and then `repair`, after which `vision` must have its former endpoints. */
async function expectRepaired(mistake: string, repair: () => Promise<unknown>): Promise<void> {
  const endpoints = async () =>
    (await fleet.client("syd-1").call(API.getEndpoints, { path: { app: "vision" } })).endpoints;
  await expect.poll(endpoints, SOON).toMatchObject([{ health: "passing" }]);
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
  const before = await endpoints();
  await outputOf(fleet.patina("exec", "--region", "iad", "--worker", "iad-2", mistake));
  await expect.poll(endpoints, SOON).not.toEqual(before);
  await repair();
  await expect.poll(endpoints, SOON).toEqual(before);
}

/** Every write begins in this folder. A file in its place stops root too, unlike a folder's mode. */
function allowWrites(isAllowed: boolean): void {
  const path = join(fileURLToPath(fleet.checkpoints), ".tmp");
  rmSync(path, { recursive: true, force: true });
  if (isAllowed) mkdirSync(path);
  else writeFileSync(path, "");
}

describe("on call", needs("chromium"), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 3, syd: 2 }, { ...SCHEDULED, "api.anonymous": "read" });
    const on = (app: string, ...names: string[]) => names.map((name) => ({ app, worker: fleet.host(name) }));
    await fleet.machines.start([
      ...on("vision", "iad-2"),
      ...on("shop", "iad-2", "syd-1"),
      ...on("mail", "syd-2"),
      ...on("web", "iad-1", "iad-2"),
    ]);
    await fleet
      .client("iad-2")
      .transact(["INSERT INTO machines (id, app, state) VALUES ('idle', 'scaled-to-zero', 'stopped')"]);
    await untilConsistent(fleet, SOON.timeout);
    tunnel = await tunnelTo(fleet.host("global-1"));
    laptop = fleet.blankHost("syd");
    await fleet.cutOff([laptop]);
    browser = await startBrowser();
    page = await browser.newPage();
    await open("");
  });

  afterEach(async () => {
    await open("");
    await expectScreen("healthy", /Everything is healthy/);
  }, 2 * SOON.timeout);

  afterAll(async () => {
    tunnel.close();
    await browser.close();
    await fleet.stop();
  });

  test("a wrong DELETE", async () => {
    await expectRepaired("DELETE FROM machines WHERE worker = 'iad-2'", async () => {
      const screen = await firstScreens(
        "deleted",
        /vision lost its last endpoint[^]*1 machine deleted[^]*patina apps explain vision/,
      );
      await open("apps/vision", 375);
      await expectScreen("deleted-app", /patina apps explain vision/);
      const explained = await runSuggested(fleet, screen, "apps explain");
      expect(explained).toMatch(/^vision has no endpoints: 1 machine deleted in iad/);
      expect(await undoAsSuggested(fleet, explained)).toContain("3 rows written");
    });
  });

  test("a deploy stops all machines", async () => {
    await expectRepaired("UPDATE machines SET state = 'stopped' WHERE app = 'vision'", async () => {
      const screen = await firstScreens("stopped", /vision lost its last endpoint[^]*1 machine stopped/);
      await open("apps/vision");
      await expectScreen("stopped-app", /patina apps explain vision/);
      await undoAsSuggested(fleet, await runSuggested(fleet, screen, "apps explain"));
    });
  });

  test("a deploy sets a wrong address", async () => {
    await expectRepaired("UPDATE machines SET address = '127.0.0.1:9' WHERE app = 'vision'", async () => {
      const explained = await outputOf(fleet.patina("apps", "explain", "vision"));
      expect(explained).toMatch(/127\.0\.0\.1:9 +iad-2 +nothing[^]*address changed .* → 127\.0\.0\.1:9/);
      await undoAsSuggested(fleet, explained);
    });
    await expect.poll(async () => outputOf(fleet.patina("apps", "explain", "vision")), SOON).not.toContain("undo");
  });

  test("all routers are frozen", async () => {
    fleet.host("global-1").freeze();
    try {
      await expectScreen("no-routers", /patina status/);
      expect((await fleet.patina("status")).stdout).toMatch(
        /global-1 .*\n +Workers keep resolving.*\n +Start the routers/,
      );
      expect(await outputOf(fleet.patina("apps", "explain", "mail"))).toMatch(/^mail has 1 endpoint in syd/);
    } finally {
      fleet.host("global-1").thaw();
    }
  });

  test("a drain leaves an app without endpoints, and fires only the alert for down apps", async () => {
    await outputOf(fleet.patina("workers", "drain", "iad-2", "--reason", "new kernel"));
    await expectScreen(
      "drain",
      /1 app is down[^]*vision[^]*shop[^]*iad-2 in iad is drained[^]*patina workers resume iad-2/,
      SHOWN_WITHIN_MS,
    );
    await expectStatus(["down-apps", "degraded-apps", "drained"], "iad-2", 0);
    for (const host of fleet.hosts("iad")) {
      expect(await host.client.text("/metrics")).not.toMatch(
        /^patina_findings.*level="(problem|warning)"|^patina_failing_apps [1-9]/m,
      );
    }
    expect(await outputOf(fleet.patina("apps", "list"))).toMatch(
      /vision +iad +down: in iad, the worker is drained\nshop .*degraded[^]*mail .*healthy\nscaled-to-zero .*standby/,
    );
    expect(await outputOf(fleet.patina("apps", "list", "--health", "down"))).not.toContain("shop");
    await open("apps/vision");
    await expectScreen("app-down", /vision is down[^]*Proxies get 0 endpoints/);
    await open("apps/shop", 375);
    await expectScreen("app-phone", /shop is down in iad, and runs in syd/);
    await expect.poll(async () => page.innerText("main"), SOON).toMatch(/iad\s+syd 100 %/);
    await expect.poll(async () => fleet.host("global-1").metric("patina_down_apps"), SOON).toBe(1);
    const screen = await firstScreens("drain", /1 app is down[^]*patina apps explain vision/);
    expect(screen).toMatch(/ordered at \S+Z by operator .*"new kernel"/);
    const explained = await runSuggested(fleet, screen, "apps explain");
    expect(await runSuggested(fleet, explained, "workers resume")).toContain("gets traffic again");
  });

  test("a worker dies", async () => {
    await fleet.host("iad-2").kill();
    const isNoticed = async () => (await fleet.host("iad-1").metric("patina_members", '"dead"')) === 1;
    await until("the region notices", isNoticed, SOON.timeout);
    await expectScreen(
      "dead-worker",
      /1 app is down[^]*vision[^]*shop[^]*iad-2 in iad does not answer[^]*patina workers remove iad-2/,
      SHOWN_WITHIN_MS,
    );
    await expectStatus(["down-apps", "degraded-apps", "silent-agent"], "iad-1", 7);
    expect((await fleet.patina("workers", "remove", "iad-2", "--dry-run")).stderr).toContain(
      "1 app runs nowhere else: vision",
    );
    await page.fill("#search", "AD-2");
    await page.click("main a >> text=iad-2");
    await expectScreen("worker", /iad-2 in iad does not answer[^]*vision[^]*the worker is unreachable/);
    await fleet.host("iad-2").start();
    await expectScreen("worker-up", /iad-2 is up\nIts agent reports no issues/);
    await expect
      .poll(async () => page.innerText("main"), SOON)
      .toMatch(/Duration\s+\d+ s[^]*3 of 3[^]*Version\s+\d+\.\d+/);
  });

  test("a region is lost", async () => {
    for (const host of ["syd-1", "syd-2"]) fleet.host(host).freeze();
    await expectScreen(
      "lost-region",
      /1 app is down[^]*mail[^]*shop[^]*syd does not answer[^]*patina checkpoint info/,
      SHOWN_WITHIN_MS,
    );
    expect(await page.innerText("main")).toMatch(/Workers running\s+3 of 5[^]*last known: 2 of 2/);
    await expectStatus(["down-apps", "degraded-apps", "lost-region"], "global-1", 7);
    const screen = await firstScreens("lost-region", /1 app is down[^]*patina apps explain mail/);
    expect(await runSuggested(fleet, screen, "apps explain")).toMatch(/^mail may be down \(syd does not answer\)/);
    expect(await runSuggested(fleet, screen, "checkpoint info")).toMatch(/^syd /m);
    for (const host of ["syd-1", "syd-2"]) fleet.host(host).thaw();
  });

  test("the store refuses writes", async () => {
    allowWrites(false);
    try {
      await fleet.machines.spread("late", 3, [fleet.host("iad-1")]);
      await until(
        "an agent notices",
        () => fleet.hosts("iad").some((it) => it.log().includes("cannot take a checkpoint")),
        SOON.timeout,
      );
      await expectScreen("store", /in iad failed to write a checkpoint[^]*patina checkpoint doctor/, SHOWN_WITHIN_MS);
      expect(await outputOf(fleet.patina("checkpoint", "info", "--region", "iad"))).toMatch(/iad +\d+ s behind/);
      await expectStatus(["failing-checkpoints"], "iad-1", 7);
      const screen = await firstScreens("store", /patina checkpoint doctor/);
      for (const text of [screen, await runSuggested(fleet, screen, "checkpoint doctor")])
        expect(text).toMatch(/EEXIST|ENOTDIR|not a directory|already exists/);
      await open("regions/iad/time");
      await expectScreen("store-time", /cannot write checkpoints. The backup is \d+ s behind/);
    } finally {
      allowWrites(true);
    }
    await expect.poll(async () => (await fleet.patina("status")).stdout, SOON).toMatch(/iad .*up to date/);
  });
});
