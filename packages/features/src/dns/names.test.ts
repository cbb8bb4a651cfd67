/** What names mean, at a router and at a worker. */
import { describe, expect, test } from "vitest";
import { DOMAIN, type Served, Tiers } from "./testing/tiers.ts";

const fleet = (): Tiers =>
  new Tiers()
    .run("web", "iad", ["10.0.0.1:80"])
    .run("web", "fra", ["10.0.1.1:80"])
    .run("far", "fra", ["10.0.1.2:80"])
    .run("CheckOut", "iad", ["10.0.0.3:80"])
    .run("v2.api.shop", "fra", ["10.0.1.4:80"])
    .run("redis", "iad", ["10.0.0.5:80"])
    .run("Redis", "fra", ["10.0.1.5:80"])
    .run("x.far.iad", "fra", ["10.0.1.6:80"])
    .run("old.fra", "iad", ["10.0.0.7:80"])
    .run("asleep", "iad", [{ address: "10.0.0.8:80", state: "stopped" }]);

describe.each([
  ["a router", async (tiers: Tiers) => tiers.atRouter()],
  ["a worker", async (tiers: Tiers) => tiers.atWorker()],
])("at %s", (_, serve: (tiers: Tiers) => Promise<Served>) => {
  test.each([
    ["web.fra", "10.0.1.1"],
    ["WEB.IAD.Patina.Internal.", "10.0.0.1"],
    ["_http._tcp.web.iad", "10.0.0.1"],
    ["web.all", "10.0.0.1 10.0.1.1"],
    ["far", "10.0.1.2"],
    ["checkout", "10.0.0.3"],
    ["cHECKout.iad", "10.0.0.3"],
    ["v2.api.shop", "10.0.1.4"],
    ["v2.api.shop.fra", "10.0.1.4"],
    ["old.fra", "10.0.0.7"],
    ["ip-0a010203", "10.1.2.3"],
    ["asleep", "NOERROR"],
    ["iad", "NOERROR"],
    ["all", "NOERROR"],
    ["shop", "NOERROR"],
    ["api.shop", "NOERROR"],
    ["Shop.fra", "NOERROR"],
    ["api.shop.all", "NOERROR"],
    ["far.iad", "NOERROR"],
    ["checkout.fra", "NXDOMAIN"],
    ["api", "NXDOMAIN"],
    ["nobody.all", "NXDOMAIN"],
    ["web.mars", "NXDOMAIN"],
    ["ip-0a0102", "NXDOMAIN"],
    ["bell\u0007", "NXDOMAIN"],
    [`${DOMAIN}.`, "NOERROR"],
    [`not${DOMAIN}.`, "REFUSED"],
    ["internal.", "REFUSED"],
    [".", "REFUSED"],
  ])("the first and the second question for %j get %s", async (name, answer) => {
    const served = await serve(fleet());
    expect([await served.find(name), await served.find(name)]).toEqual([answer, answer]);
  });

  test("apps that differ in case each get their own machines", async () => {
    const served = await serve(fleet());
    const answers: string[] = [];
    for (const name of ["Redis", "redis", "Redis", "REDIS", "Redis.all"]) answers.push(await served.find(name));
    expect(answers).toEqual(["10.0.1.5", "10.0.0.5", "10.0.1.5", "10.0.0.5", "10.0.1.5"]);
  });

  test("answers follow the machines, the spellings and the names below", async () => {
    const tiers = fleet();
    const served = await serve(tiers);
    const answers = async (): Promise<string[]> =>
      Promise.all(["far", "Far", "shop", "new", "web.fra"].map(async (name) => served.find(name)));
    expect(await answers()).toEqual(["10.0.1.2", "10.0.1.2", "NOERROR", "NXDOMAIN", "10.0.1.1"]);
    tiers.run("far", "fra", ["10.9.0.1"]).run("Far", "fra", ["10.9.0.2"]).run("new", "fra", ["10.9.0.3"]);
    tiers.run("v2.api.shop", "fra", []).run("web", "fra", []);
    await expect.poll(answers).toEqual(["10.9.0.1", "10.9.0.2", "NXDOMAIN", "10.9.0.3", "NXDOMAIN"]);
  });
});

describe("a worker", () => {
  test("prefers its own region, unless all workers of the app are down there", async () => {
    const tiers = fleet();
    const worker = await tiers.atWorker();
    expect([await worker.find("web.all"), await worker.find("web")]).toEqual(["10.0.0.1 10.0.1.1", "10.0.0.1"]);
    tiers.run("web", "iad", [{ address: "10.0.0.1", worker: "w" }], { hosts: { worker: { w: "dead" } } });
    expect([await worker.find("web"), await worker.find("web.iad")]).toEqual(["10.0.1.1", "10.0.0.1"]);
  });

  test("answers for its own region while it still waits for a router", async () => {
    const tiers = fleet();
    tiers.isRouterFrozen = true;
    const worker = await tiers.atWorker();
    const answers = await Promise.all(["web", "web.iad", "CheckOut"].map(async (it) => worker.find(it)));
    expect(answers).toEqual(["10.0.0.1", "10.0.0.1", "10.0.0.3"]);
    expect(["web", "checkout"].map((app) => worker.view.subscribeAndRead(app).isPending)).toEqual([true, true]);
  });

  test("without a router keeps followed apps, and denies no name", async () => {
    const tiers = fleet();
    const worker = await tiers.atWorker();
    expect([await worker.find("far"), await worker.find("gone")]).toEqual(["10.0.1.2", "NXDOMAIN"]);
    tiers.isRouterFrozen = true;
    await expect.poll(async () => worker.find("gone")).toBe("SERVFAIL");
    tiers.run("web", "iad", ["10.9.0.1"]);
    const findAll = async (...names: string[]): Promise<string[]> =>
      Promise.all(names.map(async (it) => worker.find(it)));
    expect(await findAll("far", "FAR.fra", "far.all")).toEqual(Array(3).fill("10.0.1.2"));
    expect(await findAll("web", "iad")).toEqual(["10.9.0.1", "NOERROR"]);
    expect(await findAll("nobody", "web.fra", "web.mars", "nobody.iad", "asleep")).toEqual(Array(5).fill("SERVFAIL"));
  });

  test("gives SERVFAIL when too many questions wait, and goes on with its own region", async () => {
    const worker = await fleet().atWorker({ waitingMax: 0 });
    expect([await worker.find("far"), await worker.find("web")]).toEqual(["SERVFAIL", "10.0.0.1"]);
  });
});
