/** What agents serve and refuse while they switch to restored data in turns. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { Fleet, type Host, outputOf, succeeds, THREE_HOSTS, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { workerInTurn } from "../testing/restores.ts";
import { putMachines } from "../testing/schedulers.ts";

const SAMPLE_MS = 200;
const APPS = ["at-iad-1", "at-iad-2", "at-iad-3"];

/** The app's result and its machines' health, or `down` if the agent does not respond. */
async function lookUp(host: Host, app: string): Promise<string> {
  try {
    const response = await host.fetch(`/v1/apps/${app}/endpoints`);
    const { result, endpoints = [] } = (await response.json()) as { result: string; endpoints?: { health: string }[] };
    return [result, ...endpoints.map(({ health }) => health)].join(" ");
  } catch {
    return "down";
  }
}

/** Looks the apps up until `work` ends. Returns the distinct results, and the most hosts that were down together. */
async function lookupsDuring(hosts: readonly Host[], work: Promise<unknown>, apps = APPS) {
  const results = new Set<string>();
  let downMax = 0;
  do {
    const round = await Promise.all(hosts.map(async (host) => Promise.all(apps.map(async (app) => lookUp(host, app)))));
    downMax = Math.max(downMax, round.filter((it) => it.includes("down")).length);
    for (const result of round.flat()) results.add(result);
  } while (await Promise.race([work.then(() => false), delay(SAMPLE_MS, true)]));
  return { results: [...results].sort(), downMax };
}

async function untilListed(fleet: Fleet): Promise<void> {
  await until("all services are listed", async () => {
    const { results } = await lookupsDuring(fleet.hosts(), Promise.resolve());
    return results.join() === "found passing";
  });
}

describe.each([0, 1])("three workers with %i routers", (routers) => {
  let fleet: Fleet;
  let checkpoint: string;
  const rollBack = async (...flags: string[]): Promise<string> =>
    outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", checkpoint, ...flags));

  beforeAll(async () => {
    const initFlags = THREE_HOSTS.initFlags.filter((flag) => flag !== "--standalone");
    fleet = await Fleet.start({
      ...THREE_HOSTS,
      ...(routers > 0 && { initFlags, hosts: { global: routers, iad: 3 } }),
    });
    checkpoint = (await fleet.client("iad-1").call(API.createCheckpoint)).id;
    for (const host of fleet.hosts("iad")) host.registrar.add(`at-${host.name}`);
    await untilListed(fleet);
  });
  afterAll(async () => fleet.stop());

  test("one agent is down at a time, and services that the checkpoint lacks are never denied", async () => {
    const { results, downMax } = await lookupsDuring(fleet.hosts(), rollBack());
    // The last worker has nobody to borrow from, so it cannot know the services until they are written again.
    expect(results.filter((it) => it !== "unknown")).toEqual(["down", "found passing"]);
    expect(downMax).toBe(1);
    await untilListed(fleet);
  });

  test("Prometheus gets an error instead of a list that lacks running services", async () => {
    const rollingBack = rollBack().then(() => false);
    const countAt = async ({ client }: Host): Promise<number[]> =>
      client.request<unknown[]>(API.listPrometheusTargets.path).then(
        ({ length }) => [length],
        () => [],
      );
    const counts = async (): Promise<number[]> => (await Promise.all(fleet.hosts().map(countAt))).flat();
    const seen = new Set<number>();
    do {
      for (const count of await counts()) seen.add(count);
    } while (await Promise.race([rollingBack, delay(SAMPLE_MS, true)]));
    expect([...seen]).toEqual([APPS.length]);
    await expect.poll(counts, { timeout: 30_000 }).toEqual(fleet.hosts().map(() => APPS.length));
  });

  test("a drain is confirmed only after the turns", async () => {
    const first = await workerInTurn(fleet, 0);
    const rollingBack = rollBack("--keep-leased");
    await expect
      .poll(async () => (await first.client.call(API.getReadiness)).restore, { timeout: 120_000 })
      .toBe("settling");
    const drain = async () => first.client.call(API.drainHost, { query: { wait_ms: 1000 } });
    expect((await drain()).listing).toEqual([first.api]);
    await rollingBack;
    await expect.poll(drain, { timeout: 30_000 }).toMatchObject({ listing: [], unasked: [] });
    await first.client.call(API.resumeHost);
    await untilListed(fleet);
  });

  test("the last agent's first response has the machines that were deployed during its restart", async () => {
    const [first, second, last] = await Promise.all([
      workerInTurn(fleet, 0),
      workerInTurn(fleet, 1),
      workerInTurn(fleet, 2),
    ]);
    const rollingBack = rollBack("--keep-leased");
    await expect
      .poll(async () => (await second.client.call(API.getReadiness)).restore, { timeout: 120_000 })
      .toBe("settling");
    await last.kill();
    await until("writes have resumed", async () => succeeds(putMachines(first, ["deployed-1"], "deployed")));
    // Catching up then takes longer than the rest of the start, as it does on a busy host.
    await fleet.delay([last], 400);
    onTestFinished(async () => fleet.delay([last], 0));
    last.launch();
    let firstResponse = "down";
    await until("the last agent responds", async () => (firstResponse = await lookUp(last, "deployed")) !== "down");
    expect(firstResponse).toBe("found passing");
    await rollingBack;
    await untilListed(fleet);
  });

  test("a waiting agent refuses rows, keeps a revocation, and goes on without a dead agent", async () => {
    const [second, last] = [await workerInTurn(fleet, 1), await workerInTurn(fleet, 2)];
    const { generation } = (await last.client.call(API.getDigest)).cluster;
    const failure = rollBack().catch(messageOf);
    await until("the last agent waits", async () => (await last.client.call(API.getReadiness)).restore === "waiting");
    await second.kill();
    await expect(last.client.transact(["DELETE FROM machines"])).rejects.toMatchObject({ code: "not-ready" });
    await expect(last.client.call(API.drainHost)).rejects.toMatchObject({ code: "not-ready" });
    const id = `host:iad/${"ab".repeat(16)}`;
    await last.client.call(API.revoke, { body: { id } });

    const untilSwitched = async (): Promise<void> => {
      await expect
        .poll(async () => (await last.client.call(API.getDigest)).cluster.generation, { timeout: 120_000 })
        .toBe(generation + 1);
    };
    // The dead agent's app loses its traffic once that agent has missed its turn.
    const running = APPS.filter((app) => app !== `at-${second.name}`);
    const { results } = await lookupsDuring([last], untilSwitched(), running);
    expect(results.filter((it) => it !== "unknown")).toEqual(["down", "found passing"]);
    expect(await failure).toContain(`${second.name} does not respond`);
    await second.start();
    await rollBack();
    await fleet.untilEqual("iad");
    expect(JSON.stringify(await second.client.call(API.listRevocations))).toContain(id);
    await untilListed(fleet);
  });

  test("with --at-once, no agent waits, and still no service is denied", async () => {
    const waits = (): number[] => fleet.hosts("iad").map((host) => host.log().split("awaits its turn").length);
    const before = waits();
    const { results } = await lookupsDuring(fleet.hosts(), rollBack("--at-once"));
    expect(results).not.toContain("absent");
    expect(waits()).toEqual(before);
    await untilListed(fleet);
  });
});

test("routers take turns too, and deny no app that the restored index lacks", async () => {
  await Fleet.with({ hosts: { global: 2, iad: 1 }, machines: 0 }, async (fleet) => {
    const { id } = await fleet.client("global-1").call(API.createCheckpoint);
    for (const app of APPS) await fleet.machines.spread(app, 1, fleet.hosts("iad"));
    await untilListed(fleet);
    const rollingBack = outputOf(fleet.patina("region", "rollback", "--global", "--to", id));
    const { results, downMax } = await lookupsDuring(fleet.hosts(), rollingBack);
    expect(results).not.toContain("absent");
    expect(downMax).toBe(1);
  });
});
