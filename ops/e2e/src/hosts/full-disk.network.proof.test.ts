/** Agents answer while their disks take no writes, whether they run or start, and recover without an operator. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { must } from "@patina/base";
import { type Fleet, type Host, needsRealNetwork, Observer, until } from "@patina/testkit";
import { beforeAll, describe, expect, test } from "vitest";
import { startRegistrar, startWebServer } from "../testing/checked-service.ts";
import { findingsOf, untilRecovered, untilRefusing, untilResolves, untilStatusNamesDisk } from "../testing/disks.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

let fleet: Fleet;
let router: Host;
let sick: Host;
let well: Host;
/** Asks every interface of every host about an app that runs on both workers. */
let observer: Observer;

async function run({ client, name, ip }: Host, app: string, port: number): Promise<void> {
  const body = [{ id: `${app}-${port}`, app, worker: name, state: "started", address: `${ip}:${port}` }];
  await client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function expectRefusal(host: Host): Promise<void> {
  const refusal = { code: "not-ready", message: expect.stringContaining(`the disk of ${host.nodeDir}`) as string };
  await expect(run(host, "refused", 1)).rejects.toMatchObject(refusal);
}

/** Both agents take writes again, and have the same rows. */
async function expectHealed(app: string): Promise<void> {
  await untilRecovered(sick);
  await run(sick, app, 1001);
  await fleet.untilEqual("iad", WITHIN_MS);
  await untilResolves(router, app, [1000, 1001]);
  expect((await well.client.query("SELECT id FROM machines WHERE app = 'refused'")).rows).toEqual([]);
}

const copies = (): string[] => readdirSync("/dev/shm").filter((name) => name.startsWith("patina-copy-"));

describe("a disk that takes no writes", needsRealNetwork("prlimit"), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 2 }, {}, { network: "real" });
    router = fleet.host("global-1");
    // The publisher is the harder case: it must make way for the other agent.
    const publishes = async (host: Host): Promise<boolean> => host.log().includes("this agent publishes");
    await until("an agent publishes", async () => (await Promise.all(fleet.workers.map(publishes))).includes(true));
    const isFirst = await publishes(fleet.host("iad-1"));
    [sick, well] = [fleet.host(isFirst ? "iad-1" : "iad-2"), fleet.host(isFirst ? "iad-2" : "iad-1")];
    await fleet.machines.spread("web", 4, [sick, well]);
    observer = await Observer.start(fleet);
    return async () => {
      await observer.stop();
      await fleet.stop();
    };
  });

  test("a running worker answers from a full disk, and catches up in the same process", async () => {
    sick.fillDisk();
    await untilStatusNamesDisk(fleet, sick);
    await untilRefusing(sick, well);
    await expectRefusal(sick);
    await run(well, "during-full", 1000);
    await until("it stops publishing", () => sick.log().includes("another agent publishes"), WITHIN_MS);
    await observer.untilRight(WITHIN_MS);
    sick.freeDisk();
    await expectHealed("during-full");
    expect(sick.failures).toEqual([]);
  });

  test("a registered service that ends on a full disk stops passing, also while the agent restarts", async () => {
    const untilPassing = async (ports: readonly number[]): Promise<void> => {
      for (const host of [router, well]) await untilResolves(host, "hello", ports);
    };
    const [server, registrar] = [startWebServer(sick), startRegistrar(sick)];
    await run(well, "hello", 1000);
    await untilPassing([1000, 9000]);
    sick.fillDisk();
    await untilRefusing(sick, well);
    await server.stop();
    await untilPassing([1000]);
    expect(await well.client.request(`/v1/workers/${sick.name}`)).toMatchObject({ registrars: { file: "silent" } });
    await observer.untilRight(WITHIN_MS);
    await sick.stop();
    const isGone = async (): Promise<boolean> =>
      (await well.client.text(`/v1/workers/${sick.name}`)).includes("restarting");
    await until("its peer has heard the goodbye", isGone, WITHIN_MS);
    await untilPassing([1000]);
    sick.freeDisk();
    await sick.start();
    const again = startWebServer(sick);
    await untilPassing([1000, 9000]);
    await Promise.all([registrar.stop(), again.stop()]);
  });

  test("after other errors it answers too, and restarts only when writes work again", async () => {
    const pid = String(must(sick.pid, "a running agent"));
    execFileSync("prlimit", ["--pid", pid, "--fsize=0:"]); // Every write to a file now fails, even to the log.
    await untilRefusing(sick, well);
    await expectRefusal(sick);
    await run(well, "during-errors", 1000);
    await untilStatusNamesDisk(fleet, sick);
    await observer.untilRight(WITHIN_MS);
    expect(sick.failures).toEqual([]);
    execFileSync("prlimit", ["--pid", pid, "--fsize=unlimited:"]);
    await expectHealed("during-errors");
    expect(sick.log()).toContain("disk-recovered");
  });

  test.each([
    ["full", "stop", "fillDisk"],
    ["read-only", "stop", "protectDisk"],
    ["read-only", "kill", "protectDisk"],
  ] as const)("a worker starts on a %s disk after a %s", async (_, end, fault) => {
    const [app, copiesBefore] = [`${end}-${fault}`.toLowerCase(), copies()];
    await run(sick, `${app}-last`, 999);
    await sick[end]();
    sick[fault]();
    await run(well, app, 1000);
    const failures = sick.failures.length;
    sick.launch();
    await untilResolves(sick, `${app}-last`, [999]);
    await untilStatusNamesDisk(fleet, sick);
    await expectRefusal(sick);
    await observer.untilRight(WITHIN_MS);
    expect(sick.failures).toHaveLength(failures);
    const made = copies().filter((name) => !copiesBefore.includes(name));
    expect(made).not.toEqual([]);
    sick.freeDisk();
    await expectHealed(app);
    expect(copies()).not.toEqual(expect.arrayContaining(made));
  });

  test("a router answers from a full disk, and starts on a read-only one", async () => {
    router.fillDisk();
    let apps = 0;
    const isRefusing = async (): Promise<boolean> => {
      await run(well, `new-${++apps}`, 1000);
      return (await findingsOf(router)).includes("this agent refuses writes");
    };
    await until("the router refuses writes", isRefusing, WITHIN_MS);
    await run(well, "late", 1000);
    await untilStatusNamesDisk(fleet, router);
    await observer.untilRight(WITHIN_MS);
    expect(router.failures).toEqual([]);
    await router.stop();
    router.protectDisk();
    router.launch();
    await observer.untilRight(WITHIN_MS);
    router.freeDisk();
    await untilRecovered(router);
    await untilResolves(router, "late", [1000]);
  });
});
