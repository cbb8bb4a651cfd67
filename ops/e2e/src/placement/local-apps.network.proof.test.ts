/**
 * A local database keeps its clients in its region through every fault, while a stateless app beside it fails over.
 * Both run on `iad-1` and `fra-1`. The clients, which include the last release's, ask `iad-2`.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { must } from "@patina/base";
import type * as Client from "@patina/client";
import { API } from "@patina/contract";
import {
  buildRelease,
  Fleet,
  type Host,
  LAST_RELEASE,
  needsRealNetwork,
  outputOf,
  TWO_REGIONS,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { listsAt, type Lookup, portOn, sampleDuring, untilAll, wrongIn, wrongNow } from "../testing/failover-lists.ts";
import { findingsAt } from "../testing/failover-site.ts";
import { byTagAt, fromRegionAt, overApi, overClient, unqualifiedAt, withXds } from "../testing/local-lookups.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

/** A list without another region's machine, or no list at all. */
const NOT_FOREIGN = /^(?!.*fra-)(?!error)/;

let fleet: Fleet;
let database: Host;
let caller: Host;
let replica: Host;
let release: string;
let beforeRule: string;

function register({ name: worker, registrar }: Host, name: string, more: object = {}): void {
  registrar.add(name, { name, port: portOn(worker, 0), tags: ["primary"], ...more });
}

function routerOn({ agents }: Host): Host {
  return must(agents[1], "a router");
}

async function patina(...args: readonly string[]): Promise<string> {
  return outputOf(fleet.patina(...args));
}

async function callersLookups(): Promise<Lookup[]> {
  const released = (await import(
    pathToFileURL(join(release, "packages/client/bundle/index.js")).href
  )) as typeof Client;
  return [
    ...(await unqualifiedAt(caller, "db")),
    ...(await byTagAt(caller, "db", "primary")),
    ...(await overClient(released.connect, fleet, caller, "db")),
  ];
}

/** Runs `fault` between two complete lists, and returns the answers meanwhile that do not match `wanted`. */
async function wrongDuring(
  wanted: string | RegExp,
  fault: (lookups: readonly Lookup[]) => Promise<unknown>,
  hasRouters = true,
): Promise<string[]> {
  const atRouter = hasRouters ? await fromRegionAt(routerOn(fleet.host("fra-1")), "db", "iad") : [];
  const lookups = [...(await callersLookups()), ...atRouter];
  await untilAll(lookups, "iad-1");
  const samples = await sampleDuring(lookups, async () => fault(lookups));
  console.log(`${samples.length} samples of ${lookups.length} lookups`);
  return wrongIn(samples, wanted);
}

async function untilWebFailsOver(): Promise<void> {
  await untilAll(listsAt([caller], "web"), "fra-1");
}

describe("two regions", needsRealNetwork(), () => {
  beforeAll(async () => {
    release = buildRelease(LAST_RELEASE);
    fleet = await Fleet.start({ ...TWO_REGIONS, network: "real", settings: withXds });
    [database, caller, replica] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
    await patina("checkpoint", "create", "--region", "iad");
    beforeRule = new Date().toISOString();
    await patina("apps", "local", "add", "db");
    for (const app of ["db", "web"]) register(fleet.host("fra-1"), app);
  });

  beforeEach(async () => {
    await fleet.heal();
    await Promise.all(fleet.hosts().map(async (host) => host.start()));
    database.registrar.launch();
    for (const app of ["db", "web"]) register(database, app);
    await fleet.untilEqual("iad", WITHIN_MS);
    await untilAll([overApi(caller, "db/endpoints?regions=iad,fra"), overApi(caller, "web/endpoints")], "fra-1 iad-1");
  });

  afterAll(async () => fleet.stop());

  test("a database that is removed, not yet checked or failing leaves its region without endpoints", async () => {
    const wrong = await wrongDuring(NOT_FOREIGN, async (lookups) => {
      for (const app of ["db", "web"]) database.registrar.remove(app);
      await untilAll(lookups, "");
      await untilWebFailsOver();
      register(database, "db", { check: { tcp: true, interval: "1s" } }); // Nothing listens on its port.
      await until("its check has failed", async () => {
        const { regions } = await caller.client.call(API.getPlacement, { path: { app: "db" } });
        return regions.some(({ out }) => out?.checks !== undefined);
      });
      await untilAll(lookups, "");
    });
    expect(wrong).toEqual([]);
  });

  test.each(["registrar", "agent"])("the only database stays listed when its %s dies", async (victim) => {
    const wrong = await wrongDuring("iad-1", async (lookups) => {
      await (victim === "agent" ? database : database.registrar).kill();
      await untilWebFailsOver();
      await untilAll(lookups, "iad-1");
    });
    expect(wrong).toEqual([]);
  });

  test("beside a healthy replica, the tag of an unreachable primary selects nothing", async () => {
    register(replica, "db", { tags: ["replica"] });
    const byTag = await byTagAt(caller, "db", "primary");
    await untilAll([overApi(caller, "db/endpoints")], "iad-1 iad-3");
    await database.kill();
    await untilAll(byTag, "");
    expect(await wrongNow([overApi(caller, "db/endpoints")], "iad-3")).toEqual([]);
    replica.registrar.remove("db");
  });

  test("a drained region's clients get no database", async () => {
    const wrong = await wrongDuring(NOT_FOREIGN, async (lookups) => {
      await patina("region", "drain", "--region", "iad", "--force", "--wait", "--grace", "1s");
      await untilAll(lookups, "");
      await untilWebFailsOver();
      await patina("region", "resume", "--region", "iad");
      await untilAll(lookups, "iad-1");
    });
    expect(wrong).toEqual([]);
  });

  test("the rule needs no router, even after a restart", async () => {
    const removeWithoutRouters = async (lookups: readonly Lookup[]): Promise<void> => {
      await fleet.killAgents("global");
      await until("the worker has noticed", async () => {
        return !(await caller.client.call(API.getEndpoints, { path: { app: "web" } })).complete;
      });
      expect(await caller.client.call(API.getEndpoints, { path: { app: "db" } })).toMatchObject({ complete: true });
      for (const app of ["db", "web"]) database.registrar.remove(app);
      await untilAll(lookups, "");
      await untilWebFailsOver();
    };
    expect(await wrongDuring(NOT_FOREIGN, removeWithoutRouters, false)).toEqual([]);
    await caller.stop();
    await caller.start();
    await untilAll(await unqualifiedAt(caller, "db"), "");
  });

  test("a worker that borrows its region's lists keeps the rule, and learns of a new one from the routers", async () => {
    const wrong = await wrongDuring(NOT_FOREIGN, async (lookups) => {
      fleet.drop([caller], { toPort: caller.ports.gossip });
      fleet.drop([database, replica], { to: [caller], toPort: database.ports.gossip });
      await untilAll(findingsAt([caller]), /isolated-worker/);
      for (const app of ["db", "web"]) database.registrar.remove(app);
      await untilAll(lookups, "");
      await untilWebFailsOver();
      await patina("apps", "local", "add", "web");
      await untilAll(listsAt([caller], "web"), "");
      expect((await caller.client.call(API.getLocalApps)).patterns).toEqual(["db"]);
      await patina("apps", "local", "remove", "web");
    });
    expect(wrong).toEqual([]);
  });

  test("the rule survives a rollback to a checkpoint without it", async () => {
    await patina("region", "restore", "--region", "iad", "--from", beforeRule, "--replace", "--yes");
    for (const { client } of fleet.hosts("iad")) expect((await client.call(API.getLocalApps)).patterns).toEqual(["db"]);
  });

  test("the routers keep the rule when their index is rebuilt from the regions", async () => {
    await patina("region", "restore", "--global", "--from", "regions", "--replace", "--yes");
    for (const { client } of fleet.hosts("global"))
      expect((await client.call(API.getLocalApps)).patterns).toEqual(["db"]);
  });

  test("agents of the last release keep the rule, and each release learns of the other's changes", async () => {
    for (const host of [caller, routerOn(fleet.host("fra-1"))]) await host.downgrade(release);
    const wrong = await wrongDuring(NOT_FOREIGN, async (lookups) => {
      for (const app of ["db", "web"]) database.registrar.remove(app);
      await untilAll(lookups, "");
      await untilWebFailsOver();
    });
    expect(wrong).toEqual([]);

    await replica.client.call(API.changeLocalApps, { body: { add: ["cache"] } });
    await caller.client.call(API.changeLocalApps, { body: { add: ["queue"] } });
    await fleet.untilEqual("iad", WITHIN_MS);
    const expectAllPatterns = async ({ client }: Host): Promise<void> =>
      expect((await client.call(API.getLocalApps)).patterns).toEqual(["cache", "db", "queue"]);
    for (const host of [caller, replica]) await expectAllPatterns(host);
    await caller.upgrade();
    await expectAllPatterns(caller);
  });
});
