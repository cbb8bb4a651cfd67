/** What agents serve and refuse while they switch to restored data. */
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { API } from "@patina/contract";
import { Fleet, type Host, outputOf, THREE_HOSTS, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { generationAt } from "../testing/restores.ts";
import { putMachines } from "../testing/schedulers.ts";
import { runSuspended } from "../testing/suspended-command.ts";

const SAMPLE_MS = 50;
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

/** Looks the apps up until `work` ends, and returns the distinct results. */
async function lookupsDuring(hosts: readonly Host[], work: Promise<unknown>, apps = APPS): Promise<string[]> {
  const results = new Set<string>();
  do {
    const round = await Promise.all(hosts.flatMap((host) => apps.map(async (app) => lookUp(host, app))));
    for (const result of round) results.add(result);
  } while (await Promise.race([work.then(() => false), delay(SAMPLE_MS, true)]));
  return [...results].sort();
}

async function untilListed(fleet: Fleet): Promise<void> {
  await until("all services are listed", async () => {
    const results = await lookupsDuring(fleet.hosts(), Promise.resolve());
    return results.join() === "found passing";
  });
}

describe.each([0, 1])("three workers with %i routers", (routers) => {
  let fleet: Fleet;
  let checkpoint: string;
  const command = (): string[] => ["region", "rollback", "--region", "iad", "--to", checkpoint];
  const untilSettled = async (): Promise<void> => {
    const isSettled = async ({ client }: Host) => (await client.call(API.getReadiness)).restore === undefined;
    for (const host of fleet.hosts("iad"))
      if (host.isRunning) await until("it has settled", async () => isSettled(host));
  };
  const rollBack = async (...flags: string[]): Promise<void> =>
    outputOf(fleet.patina(...command(), ...flags)).then(untilSettled);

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

  test.each([[[]], [["--at-once"]]])(
    "with the flags %j, no agent exits, and no service leaves a list",
    async (flags) => {
      const pids = fleet.hosts().map(({ pid }) => pid);
      expect(await lookupsDuring(fleet.hosts(), rollBack(...flags))).toEqual(["found passing"]);
      expect(fleet.hosts().map(({ pid }) => pid)).toEqual(pids);
    },
  );

  test("with --no-keep-leased, services that the checkpoint lacks are never denied", async () => {
    const results = await lookupsDuring(fleet.hosts(), rollBack("--no-keep-leased"));
    expect(results.filter((it) => it !== "unknown")).toEqual(["found passing"]);
    await untilListed(fleet);
  });

  test("an invalid configuration file does not keep an agent from switching", async () => {
    const { config } = fleet.host("iad-1");
    const text = readFileSync(config, "utf8");
    writeFileSync(config, `misspelt = true\n${text}`);
    await expect(rollBack().finally(() => writeFileSync(config, text))).resolves.toBeUndefined();
  });

  test("Prometheus gets an error instead of a list that lacks running services", async () => {
    const rollingBack = rollBack("--no-keep-leased").then(() => false);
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

  test("a host that dies at the commit loses its traffic, and follows when it returns", async () => {
    const [first, dead, last] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
    const generation = (await generationAt(last)) + 1;
    const id = `host:iad/${"ab".repeat(16)}`;
    const die = async (): Promise<void> => {
      await last.client.call(API.revoke, { body: { id } });
      await dead.kill();
    };
    const failing = runSuspended(fleet, command(), ["storing it", die]);
    const running = APPS.filter((app) => app !== `at-${dead.name}`);
    expect(await lookupsDuring([first, last], failing, running)).toEqual(["found passing"]);
    expect((await failing).stderr).toContain(`${dead.name} does not respond`);
    expect(await lookUp(last, `at-${dead.name}`)).not.toBe("found passing");
    await putMachines(last, ["deployed"], "deployed");
    await dead.start();
    await rollBack();
    await fleet.untilEqual("iad");
    expect([await generationAt(dead), await lookUp(dead, "deployed")]).toEqual([generation, "found passing"]);
    expect(JSON.stringify(await dead.client.call(API.listRevocations))).toContain(id);
  });
});

test("routers switch in the same way, and deny no app that the restored index lacks", async () => {
  await Fleet.with({ hosts: { global: 2, iad: 1 }, machines: 0 }, async (fleet) => {
    const { id } = await fleet.client("global-1").call(API.createCheckpoint);
    for (const app of APPS) await fleet.machines.spread(app, 1, fleet.hosts("iad"));
    await untilListed(fleet);
    await outputOf(fleet.patina("switch", "off", "feature", "hedge"));
    const rollingBack = outputOf(fleet.patina("region", "rollback", "--global", "--to", id));
    const results = await lookupsDuring(fleet.hosts(), rollingBack);
    expect(results.filter((it) => it !== "unknown")).toEqual(["found passing"]);
    await untilListed(fleet);
    for (const { client } of fleet.hosts("global"))
      expect((await client.call(API.getSwitches)).features).toEqual(["hedge"]);
  });
});
