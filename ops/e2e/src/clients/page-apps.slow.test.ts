/** The dashboard's views of apps in Chromium, on a fleet whose endpoint settings differ from the defaults. */
import { needs } from "@patina/base/testing";
import { API } from "@patina/contract";
import { type Fleet, startBrowser, withoutTls } from "@patina/testkit";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { SOON } from "../testing/workers.ts";

const SETTINGS = {
  "api.anonymous": "read",
  "endpoints.address_column": "role",
  "endpoints.only": { state: "created" },
};
const INSERT = "INSERT INTO machines (id, app, state, role) VALUES (?, ?, ?, ?)";

let fleet: Fleet;
let browser: Browser;

async function open(path: string): Promise<Page> {
  const page = await browser.newPage();
  await page.goto(`${withoutTls(fleet.host("global-1").api)}/ui/${path}`);
  return page;
}

describe("in a browser", needs("chromium"), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 1 }, SETTINGS);
    browser = await startBrowser();
  });

  afterAll(async () => {
    await browser.close();
    await fleet.stop();
  });

  test("an app's machines are shown according to the endpoint settings", async () => {
    await fleet.client("iad-1").transact([
      [INSERT, ["web-1", "web", "created", "10.0.0.1:80"]],
      [INSERT, ["web-2", "web", "started", "10.0.0.2:80"]],
    ]);
    const page = await open("apps/web");
    await expect.poll(async () => page.innerText("main"), SOON).toContain("Proxies get 1 endpoint.");
    const rowsWith = async (tone: string) => page.locator(`.machines tr:has(.${tone})`).allInnerTexts();
    await expect.poll(async () => rowsWith("good")).toEqual([expect.stringMatching(/web-1[^]*10\.0\.0\.1:80/)]);
    expect(await rowsWith("idle")).toEqual([expect.stringMatching(/web-2[^]*10\.0\.0\.2:80/)]);
  });

  test("the second page of apps keeps its place when the last app of the first page goes down", async () => {
    const apps = Array.from({ length: 26 }, (_, at) => `shop-${String(at + 1).padStart(2, "0")}`);
    await fleet.client("iad-1").transact(apps.map((app) => [INSERT, [app, app, "created", "10.0.0.1:80"]]));
    const indexed = async () => fleet.client("global-1").call(API.listAppHealth, { query: { contains: "shop" } });
    await expect.poll(async () => (await indexed()).apps, SOON).toHaveLength(apps.length);
    const page = await open("?q=shop");
    const shown = async () => page.locator(".apps a").allTextContents();
    await page.click("button >> text=Next");
    await expect.poll(shown, SOON).toEqual(["shop-25", "shop-26"]);

    await fleet.client("iad-1").transact(["UPDATE machines SET role = 'http://invalid' WHERE app = 'shop-24'"]);
    await expect.poll(async () => (await indexed()).apps[0], SOON).toMatchObject({ app: "shop-24", health: "down" });
    // Once this app appears, the page has been refreshed.
    await fleet.client("iad-1").transact([[INSERT, ["shop-27", "shop-27", "created", "10.0.0.1:80"]]]);
    await expect.poll(shown).toEqual(["shop-25", "shop-26", "shop-27"]);
  });

  test("a failing machine is shown with its check's output, which lookups do not have", async () => {
    const [worker, id] = [fleet.client("iad-1"), "iad-1/file/pay"];
    const sql =
      "INSERT INTO machines (id, app, state, role, worker) VALUES (?, 'pay', 'stopped', '10.0.0.4:80', 'iad-1')";
    await worker.transact([[sql, [id]]]);
    const body = { failing: { [id]: "check disk fails: the disk is full" }, problems: [] };
    await worker.call(API.renewRegistrar, { path: { source: "file" }, body });
    const page = await open("apps/pay");
    await expect.poll(async () => page.innerText(".machines"), SOON).toContain("check disk fails: the disk is full");
    expect(await fleet.client("global-1").text("/v1/apps/pay/placement")).toContain('"check disk fails"');
  });

  test("a local app shows its machines and endpoints, although the router does not know the viewer's region", async () => {
    await fleet.client("iad-1").transact([[INSERT, ["db-1", "db", "created", "10.0.0.3:80"]]]);
    await fleet.patina("apps", "local", "add", "db");
    const page = await open("apps/db");
    await expect
      .poll(async () => page.innerText("main"), SOON)
      .toMatch(/db is a local app.*: 1 in iad\.[^]*10\.0\.0\.3:80/);
  });
});
