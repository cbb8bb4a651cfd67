/**
 * What the commands, the metrics and the dashboard of a standalone fleet show while two of an app's three machines
 * fail. With PATINA_SCREENSHOTS=DIR it also saves a picture of each view.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { type Fleet, outputOf, PATINA, startBrowser, startProgram, withoutTls } from "@patina/testkit";
import axe from "axe-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { SOON } from "../testing/workers.ts";

const PICTURES = process.env["PATINA_SCREENSHOTS"];
const CELLS_OFF_SCREEN = `[...document.querySelectorAll(".machines td, .apps li")]
  .map((it) => it.getBoundingClientRect()).filter((it) => it.right > innerWidth || it.bottom > innerHeight).length`;

let fleet: Fleet;
let registrar: ReturnType<typeof startProgram>;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 }, { ...SCHEDULED, "api.anonymous": "read" }, { initFlags: ["--standalone"] });
  const check = { http: `http://127.0.0.1:${await freePorts(1)}/health`, interval: "1s" };
  const services = [
    { id: "shop-1", name: "shop", port: 9001, tags: ["v1"], check },
    { id: "shop-2", name: "shop", port: 9002, tags: ["v1"], check },
    { id: "shop-3", name: "shop", port: 9003, tags: ["v2", "canary"], weight: 0.25 },
    { id: "blog-1", name: "blog", port: 9004, tags: ["v1"] },
    { id: "blog-2", name: "blog", port: 9005, tags: ["v2", "canary"], weight: 0.25 },
  ];
  const [state, files] = [join(fleet.dir, "registrar"), join(fleet.dir, "registrar", "files")];
  mkdirSync(files, { recursive: true });
  writeFileSync(join(files, "all.json"), JSON.stringify(services));
  const flags = ["--agent", `unix:${fleet.host("iad-1").socket}`, "--state", state, "--services", files];
  registrar = startProgram(process.execPath, [PATINA, "register", ...flags]);
});

afterAll(async () => {
  await registrar.stop();
  await fleet.stop();
});

test("the list has the counts, and `status` has a note that fails no script", async () => {
  await expect
    .poll(async () => (await fleet.patina("apps", "list")).stdout, SOON)
    .toMatch(/\nshop +iad +1 of 3 healthy in iad\nblog +iad +healthy\n/);
  const screen = async (): Promise<string> => outputOf(fleet.patina("status"));
  expect(await screen()).toMatch(/^note .*: shop \(1 of 3 healthy in iad, starting on iad-1\)/);
  await expect
    .poll(screen, { interval: 2000, timeout: 90_000 })
    .toMatch(/^note .*: shop \(1 of 3 healthy in iad, failing on iad-1; iad-1\/file\/shop-1: check \S+ fails\)/);
  expect(await screen()).not.toContain("The fleet is healthy");
  const strict = await fleet.patina("status", "--fail-on", "note", "-o", "json");
  expect(strict.status).toBe(7);
  expect(JSON.parse(strict.stdout)).toMatchObject([{}, { warnings: [], findings: [{ name: "mostly-failing-apps" }] }]);

  const metrics = await fleet.client("iad-1").text("/metrics");
  expect(metrics).toMatch(/^patina_mostly_failing_apps\S* 1$/m);
  expect(metrics).toMatch(/^patina_conditions\{finding="mostly-failing-apps".* 1$/m);
  expect(metrics).not.toMatch(/^patina_findings.*mostly-failing/m);
}, 180_000);

test("the dashboard has the apps and their machines on its first screen", needs("chromium"), async () => {
  const browser = await startBrowser();
  onTestFinished(async () => browser.close());
  const page = await browser.newPage();
  const views = [
    ["first-page", "", /1 app is failing[^]*shop\s+iad\s+1 of 3 healthy/],
    ["failing-app", "apps/shop", /partly failing in iad[^]*shop-1\s+failing[^]*v1\s+0 %[^]*canary\s+100 %/],
    ["canary", "apps/blog", /v1\s+80 %[^]*canary\s+20 % \(weight 0.25\)/],
    ["failing-worker", "regions/iad/workers/iad-1", /iad-1 has 2 failing machines/],
  ] as const;
  for (const [name, path, wanted] of views) {
    await page.goto(`${withoutTls(fleet.host("iad-1").api)}/ui/${path}`);
    await expect.poll(async () => page.innerText("main"), SOON).toMatch(wanted);
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 844 });
      if (PICTURES !== undefined)
        await page.screenshot({ path: join(PICTURES, `${name}-${width}.png`), fullPage: true });
      expect.soft(await page.evaluate(CELLS_OFF_SCREEN), `${name} at ${width}`).toBe(0);
    }
    await page.evaluate(axe.source);
    expect.soft(await page.evaluate("axe.run().then((it) => it.violations.map(({ id }) => id))"), name).toEqual([]);
  }
});
