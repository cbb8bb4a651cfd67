/** The operator's commands and the web page in a secured fleet without routers, and through a host's sockets, while the fleet grows. */
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { API } from "@patina/contract";
import {
  type CommandResult,
  type Environment,
  type Fleet,
  outputOf,
  PATINA,
  runPatina,
  startBrowser,
  startProgram,
  succeeds,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Documented } from "../testing/documented.ts";
import { listedPatina, startQuietFleet } from "../testing/fleets.ts";
import { rootOnHost } from "../testing/host-root.ts";

const SOON = { timeout: 60_000, interval: 300 };
const PICTURES = process.env["PATINA_SCREENSHOTS"];

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 3 }, {}, { initFlags: ["--standalone"] });
  await fleet.machines.spread("web", 3, fleet.workers);
  await fleet.machines.spread("blog", 1, [fleet.host("iad-3")]);
  await fleet.untilEqual("iad");
  for (const { name, client } of fleet.workers)
    await until(`${name} answers for the fleet`, async () => succeeds(client.call(API.listAppHealth)));
});
afterAll(async () => fleet.stop());

async function jsonOf(running: Promise<CommandResult>): Promise<unknown> {
  const { stdout, stderr } = await running;
  return stdout === "" ? stderr : JSON.parse(stdout);
}

const rootWith = (...agents: readonly string[]): Environment => rootOnHost(fleet, ...agents);

test("root's monitoring job finds no warning while the fleet is healthy", async () => {
  await expect
    .poll(async () => runPatina(["status", "--fail-on", "warning"], rootWith("iad-2")), SOON)
    .toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/^note +iad has 2 agents .* as iad-2 sees it/m) as string,
    });
});

test("the apps commands, the timeline and verify work through the workers", async () => {
  const regions = [{ region: "iad", class: "serving" }];
  expect(await jsonOf(listedPatina(fleet)("apps", "list", "-o", "json", "--limit", "1"))).toMatchObject({
    total: 2,
    apps: [{ app: "blog", regions }],
    next: "blog",
  });
  expect(await outputOf(fleet.patina("apps", "history", "blog"))).toMatch(/healthy +iad-3/);
  expect(await jsonOf(fleet.patina("apps", "explain", "web", "-o", "json"))).toMatchObject({
    verdict: { result: "found", complete: true },
    regions: [{ says: { machines: 3 } }],
  });
  expect(await fleet.patina("apps", "resolve", "nosuch")).toMatchObject({ status: 3 });
  expect(await fleet.patina("apps", "resolve", "nosuch", "--at", "0s")).toMatchObject({ status: 3 });
  expect(await outputOf(fleet.patina("timeline"))).toContain("change app blog");
  expect(await fleet.patina("verify")).toMatchObject({ status: 0, stderr: "" });
});

test("the list of apps skips none if the last app of a page has recovered", async () => {
  const list = async (...flags: string[]) => fleet.patina("apps", "list", ...flags);
  expect((await list("--limit", "1")).stderr).toContain("continue with --after blog --group other");
  expect(await outputOf(list("--after", "web", "--group", "down"))).toContain("blog");
  expect(await outputOf(list("--after", "blog"))).toMatch(/^app.*\nweb.*\n$/);
  expect((await list("--group", "down")).stderr).toContain("--group needs --after");
});

test("the fleet's directory is used if nothing else names a fleet", async () => {
  await outputOf(fleet.provision("list"));
  const env = { ...fleet.env, PATINA_ADDR: undefined, PATINA_IDENTITY: undefined };
  expect(await outputOf(runPatina(["status"], env))).toMatch(
    /^cluster.*\niad +3 of 3 +2 .*\n\nThe fleet is healthy\.\n$/,
  );
});

test("a worker answers the page's routes as the contract says", async () => {
  const worker = await Documented.at(fleet.host("iad-1"));
  expect(await worker.call(API.getOverview)).toMatchObject({ apps: 2, regions: [{ standalone: true }] });
  expect(await worker.call(API.listAppHealth, { query: { after: "blog" } })).toMatchObject({ apps: [{ app: "web" }] });
});

test("drains keep their guards, and status names the app that a drain has stopped", async () => {
  expect((await fleet.patina("region", "drain", "--region", "iad")).stderr).toContain("2 apps run nowhere else");
  expect(
    await jsonOf(fleet.patina("workers", "drain", "iad-3", "--wait", "--grace", "0s", "-o", "json")),
  ).toMatchObject({ only_here: ["blog"] });
  await expect
    .poll(async () => jsonOf(fleet.patina("status", "-o", "json")), SOON)
    .toMatchObject([
      { cluster: "iad", ready: 3, apps: 2 },
      { cluster: "global", standalone: true, apps: 2, findings: [{ name: "down-apps", count: 1 }] },
    ]);
  const metrics = await Promise.all(fleet.workers.map(async ({ client }) => client.text("/metrics")));
  expect(metrics.join("")).toMatch(/^patina_conditions\{finding="hurt-apps".* 1$/m);
});

test("a command that needs routers says how to add them", async () => {
  const { status, stderr } = await fleet.patina("switch", "off", "feature", "dns");
  expect([status, stderr]).toEqual([4, expect.stringContaining("patina fleet add NAME --address HOST --global")]);
});

test("root sees the findings of other hosts through the socket, and cannot change anything", async () => {
  const root = rootWith("iad-1");
  await expect
    .poll(async () => (await runPatina(["status"], root)).stdout, SOON)
    .toMatch(/1 app is down[^]*iad +3 of 3 +2 [^]*as iad-1 sees it[^]*iad iad-3: /);
  expect(await runPatina(["status", "--fail-on", "warning"], root)).toMatchObject({ status: 7 });
  const refused = await runPatina(["exec", "--region", "iad", "DELETE FROM machines"], root);
  expect([refused.status, refused.stderr]).toEqual([5, expect.stringContaining("only for commands that read")]);
  expect(await runPatina(["status"], { ...root, PATINA_CONTEXT: "misspelt" })).toMatchObject({ status: 5 });
});

test("a worker serves every view of the page", needs("chromium"), async () => {
  await fleet.client("iad-1").call(API.createCheckpoint, { timeoutMs: SOON.timeout });
  const ui = startProgram(process.execPath, [PATINA, "ui"], rootWith("iad-1"));
  onTestFinished(async () => ui.stop());
  const browser = await startBrowser();
  onTestFinished(async () => browser.close());
  await expect.poll(ui.output, SOON).toContain("?key=");
  const address = new URL(/http\S+/.exec(ui.output())?.[0] ?? "");
  const page = await browser.newPage();
  await page.goto(address.href);
  const views = {
    "": /1 app is down[^]*none needed[^]*web/,
    "apps/web": /web runs in iad[^]*Machines[^]*\d %/,
    "apps/nosuch": /nosuch has no machines[^]*patina apps explain nosuch/,
    "regions/iad": /reported by iad-1/,
    "regions/iad/workers/iad-3": /blog/,
    "regions/iad/time": /patina region/,
    timeline: /blog/,
  };
  for (const [path, text] of Object.entries(views)) {
    await page.goto(`${address.origin}/ui/${path}`);
    await expect.poll(async () => page.innerText("main"), SOON).toMatch(text);
    if (PICTURES !== undefined)
      await page.screenshot({ path: join(PICTURES, `standalone-${path.replaceAll("/", "-")}.png`), fullPage: true });
  }
});

test("without the statement of every worker, nothing is complete and no app is absent", async () => {
  await fleet.host("iad-1").restart({ "global.standalone": undefined });
  expect((await fleet.patina("status")).stdout).toContain("other regions may be missing");
  for (const command of [["list"], ["explain", "nosuch"], ["resolve", "nosuch", "--at", "0s"]])
    expect(await fleet.patina("apps", ...command)).toMatchObject({ status: 4 });
  await expect(fleet.client("iad-1").call(API.getOverview)).rejects.toMatchObject({ code: "switched-off" });
});

test("an address from before the routers finds them, even while its own worker is down", async () => {
  const [first, withOldFile] = [fleet.host("iad-1"), listedPatina(fleet)];
  await first.stop();
  const router = await fleet.add("global");
  await until(
    "the router has both apps",
    async () => (await router.client.call(API.getOverview)).apps === 2,
    SOON.timeout,
  );
  await expect
    .poll(async () => (await fleet.patina("status", "--addr", first.api)).stdout, SOON)
    .toMatch(/global +1 of 1 +2/);
  expect((await withOldFile("apps", "list")).stderr).toContain(`--addr ${router.api}`);
});

test("root reads through a worker, a router or both, and --self finds the worker", async () => {
  expect((await runPatina(["status"], rootWith("iad-2"))).stdout).toMatch(
    /iad +2 of 3[^]*global +\? of 1[^]*other regions may be missing/,
  );
  const [router, both] = [rootWith("global-1"), rootWith("global-1", "iad-2")];
  for (const root of [router, both]) {
    const { status, stdout } = await runPatina(["status"], root);
    expect([status, stdout]).toEqual([7, expect.stringMatching(/iad +2 of 3[^]*global +1 of 1[^]*iad-1 is stopped/)]);
  }
  const drain = ["workers", "drain", "--self", "--dry-run", "-o", "json"];
  expect(await jsonOf(runPatina(drain, both))).toMatchObject({ worker: "iad-2" });
  expect(await runPatina(drain, router)).toMatchObject({ status: 5 });
});
