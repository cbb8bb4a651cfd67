/** The web page in Chromium, on a real fleet. With PATINA_SCREENSHOTS=DIR it also saves a picture of each view. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { must, Rng } from "@patina/base";
import { needs } from "@patina/base/testing";
import type { FleetOverview, RegionOverview, WorkerState } from "@patina/features/overview";
import { KINDS } from "@patina/health";
import { CHECKOUT, type Fleet, PATINA, startBrowser, startProgram, withoutTls } from "@patina/testkit";
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 60_000, interval: 200 };
const OTHER_APPS = 155;
const PICTURES = process.env["PATINA_SCREENSHOTS"];
let fleet: Fleet;
let browser: Browser;
let page: Page;
let origin: string;
const faults: string[] = [];

async function expectText(text: RegExp, selector = "main"): Promise<void> {
  await expect.poll(async () => page.innerText(selector), SOON).toMatch(text);
}

const expectTitle = async (title: RegExp): Promise<void> => expectText(title, "h1");

/** Faults are errors of the page's script, requests to other origins, and requests that could change something. */
function expectNoFaults(): void {
  expect(faults.splice(0)).toEqual([]);
}

/** Checks the view wide and light, and narrow and dark; for pictures, in all four ways. */
async function inspect(name: string): Promise<void> {
  await page.evaluate(axe.source);
  const ways = [
    [375, "light"],
    [1280, "dark"],
    [375, "dark"],
    [1280, "light"],
  ] as const;
  for (const [width, colorScheme] of ways.slice(PICTURES === undefined ? 2 : 0)) {
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    if (PICTURES !== undefined)
      await page.screenshot({ path: join(PICTURES, `${name}-${width}-${colorScheme}.png`), fullPage: true });
    const violations = await page.evaluate(
      "axe.run().then((found) => found.violations.map((it) => [it.id, it.nodes[0].html]))",
    );
    expect.soft(violations, `${name}, ${colorScheme}`).toEqual([]);
    expect.soft(await page.evaluate("document.documentElement.scrollWidth"), name).toBe(width);
  }
}

/** No machine runs 5,000 agents, so these are the real documents with more regions and workers. */
function enlarged(real: FleetOverview): { fleet: FleetOverview; region: RegionOverview } {
  const rng = new Rng(1);
  const regions = Array.from({ length: 100 }, (_, at): RegionOverview => {
    const model = must(real.regions[at % real.regions.length], "a region");
    const location = {
      lat: (model.location?.lat ?? 0) + rng.below(20) - 6,
      lon: (model.location?.lon ?? 0) - rng.below(36) + (at % 3 === 0 ? 28 : 0),
    };
    const report = model.report && {
      ...model.report,
      unwell: [],
      workers: at === 0 ? { alive: 4988, dead: 6, behind: 6 } : { alive: 50 },
    };
    return {
      ...model,
      region: `${model.region}-${at}`,
      apps: 1000,
      location,
      report,
      failure: at === 40 ? "no answer" : null,
    };
  });
  const stateOf = (at: number): WorkerState => (at % 850 === 77 ? "dead" : at % 901 === 300 ? "behind" : "alive");
  const tiles = Array.from({ length: 5000 }, (_, at) => [`worker-${at}`, stateOf(at)] as const);
  const first = must(regions[0], "a region");
  const changes = Array.from({ length: 120 }, () => 200 + rng.below(400));
  return {
    fleet: { ...real, apps: 100_000, regions },
    region: { ...first, report: first.report && { ...first.report, tiles, changes } },
  };
}

test("the page has less than 150 kB, compressed", () => {
  const dir = join(CHECKOUT, "global/bundle/page");
  const files = readdirSync(dir).filter((name) => name !== "manual");
  expect(files.reduce((sum, name) => sum + gzipSync(readFileSync(join(dir, name))).length, 0)).toBeLessThan(150_000);
});

describe("in a browser", needs("chromium"), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1, syd: 2 }, SCHEDULED);
    await fleet.host("global-1").restart({ "api.anonymous": "read" });
    origin = withoutTls(fleet.host("global-1").api);
    await fleet.client("syd-1").request("/v1/checkpoints", { method: "POST", timeoutMs: 60_000 });
    await fleet.machines.spread("cache-0", 128, fleet.workers);
    await fleet.machines.start(
      fleet.workers.flatMap((worker) => Array.from({ length: OTHER_APPS }, (_, n) => ({ app: `ads-${n}`, worker }))),
    );
    await fleet.untilEqual("syd");
    for (const path of ["", "/latest/drill"])
      await fleet.client("syd-1").request(`/v1/checkpoints${path}`, { method: "POST", timeoutMs: 60_000 });
    browser = await startBrowser();
    page = await browser.newPage();
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("console", (message) => message.text().includes("Content Security Policy") && faults.push(message.text()));
    page.on(
      "request",
      (request) => (request.url().startsWith(origin) && request.method() === "GET") || faults.push(request.url()),
    );
  });

  afterEach(expectNoFaults);

  afterAll(async () => {
    await browser.close();
    await fleet.stop();
  });

  test("the keyboard leads through the four views", async () => {
    await page.goto(origin);
    await expectTitle(/Everything is healthy/);
    await expectText(/ads-/);
    await inspect("fleet");
    await page.keyboard.type("/CACHE-0");
    await expect.poll(async () => page.locator(".apps a").allTextContents(), SOON).toEqual(["cache-0"]);
    for (const key of ["Enter", "Enter"]) await page.keyboard.press(key);
    await expectTitle(/cache-0 runs in fra, iad and syd/);
    await expectText(/128 changes/);
    await inspect("app");
    await page.press("input[type=range]", "Home");
    await expectText(/Unknown for fra, iad, syd: its history begins/);
    for (const key of ["j", "j", "j", "Enter"]) await page.keyboard.press(key);
    await expectTitle(/syd is healthy/);
    await inspect("region");
    await page.press("text=Checkpoints", "Enter");
    await page.press("input[type=range]", "Home");
    await expectText(/Undoes\s+[1-9]\d+ rows[^]*patina region rollback --region syd --to g000001/);
    await inspect("time");
  });

  test("the router serves every finding's runbook, with its section", async () => {
    for (const runbook of new Set(Object.values(KINDS).map(([, , , path]) => path))) {
      const [path, section] = runbook.replace(".md", ".html").split("#");
      const html = await (await fetch(`${origin}/ui/manual/${path}`)).text();
      expect(html, runbook).toContain(section === undefined ? "<h1 id=" : ` id="${section}"`);
    }
    await page.goto(`${origin}/ui/manual/runbooks/lost-region.html`);
    await inspect("runbook");
    await page.click(".brand");
    await expectTitle(/Everything is healthy/);
  });

  test("the router is called by its name, and the doctor finds the fleet's store", async () => {
    expect((await fleet.client("global-1").request<FleetOverview>("/v1/overview")).routers.by).toBe("global-1");
    expect((await fleet.patina("members", "--global")).stdout).toMatch(/ global-1\n/);
    expect((await fleet.patina("checkpoint", "doctor")).stdout).toContain("is fully usable");
  });

  test("it follows a region that freezes, dies and is restored, without a reload", async () => {
    await page.evaluate("window.isSamePage = true");
    await page.keyboard.type("gf");
    for (const host of fleet.hosts("syd")) host.freeze();
    await expectText(/apps are served only by other regions[^]*syd does not answer/);
    await inspect("frozen");
    expect(await page.getAttribute("td a >> text=Runbook", "href")).toBe("/ui/manual/runbooks/lost-region.html");
    for (const name of ["syd-1", "syd-2"]) await fleet.host(name).kill();
    await page.click("text=Open syd");
    await page.click("text=See what can be restored");
    await expectText(/patina region restore --region syd/);
    const [, ...words] = (await page.innerText(".command code")).split(" ");
    await page.click("nav >> text=Workers");
    expect((await fleet.patina(...words, "--replace")).status).toBe(0);
    await fleet.startAgents("syd");
    await expectText(/syd is healthy[^]*Generation\s+2/);
    expect(await page.evaluate("window.isSamePage")).toBe(true);
  });

  test("the timeline has that restore and the changed apps", async () => {
    await page.keyboard.type("gt");
    await expectTitle(/What changed in the last hour/);
    // syd, whose history has survived its restore, has two machines of each app. The other regions have one.
    await expectText(/restore\s+[^]*change\s+ads-\d+\s+[12] started[^]*\d+ more changes/);
    await inspect("timeline");
    await page.click("button >> text=Operations");
    await page.click("text=Last day");
    await expectText(/What changed in the last day(?![^]*ads-)[^]*restore/);
  });

  test("it shows 100 regions and 5,000 workers", async () => {
    await page.keyboard.type("gf");
    await expectTitle(/Everything is healthy/);
    const large = enlarged(await fleet.client("global-1").request<FleetOverview>("/v1/overview"));
    await page.route(/\/overview(\/fleet)?$/, async (route) =>
      route.fulfill({ json: route.request().url().includes("regions") ? large.region : large.fleet }),
    );
    onTestFinished(async () => page.unrouteAll({ behavior: "wait" }));
    await expectTitle(/iad-40 does not answer/);
    await inspect("large-fleet");
    await page.click("text=Open fra-0");
    await expect.poll(async () => page.locator(".tiles i").count(), SOON).toBe(5000);
    await inspect("large-region");
    await page.keyboard.type("gf");
  });

  test("it says when its router is gone, and `patina ui` serves it where access is enforced", async () => {
    await fleet.host("global-1").stop();
    await expectText(/This router does not answer[^]*health is unknown/);
    await fleet.host("global-1").restart({ "api.anonymous": undefined });
    await page.reload();
    await expectText(/Run patina ui/);
    await page.goto("about:blank");
    const ui = startProgram(process.execPath, [PATINA, "ui"], fleet.env);
    onTestFinished(async () => ui.stop());
    await expect.poll(ui.output, SOON).toContain("?key=");
    const address = new URL(/http\S+/.exec(ui.output())?.[0] ?? "");
    ({ origin } = address);
    await page.goto(address.href);
    await expectTitle(/Everything is healthy/);
    await page.click("header >> text=Timeline");
    await expectTitle(/What changed/);
    expect((await fetch(`${origin}/v1/overview`)).status).toBe(401);
    // A cookie would go to every port of this address.
    expect([await page.context().cookies(), page.url()]).toEqual([[], `${origin}/ui/timeline`]);
    const headers = { "patina-ui-key": address.searchParams.get("key") ?? "" };
    expect([
      (await page.request.get(`${origin}/v1/overview/fleet`, { headers })).status(),
      (await page.request.get(`${origin}/v1/tokens`, { headers })).status(),
      (await page.request.delete(`${origin}/v1/regions/syd`, { headers })).status(),
    ]).toEqual([200, 404, 404]);
  });
});
