/**
 * The rule for local apps passes to a growing fleet's new clusters once, and never between running ones. `db` is local,
 * and `web` is not. The observed regions run no healthy `db`, so any endpoint that they get for it is the wrong one.
 */
import { globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { API } from "@patina/contract";
import { Database } from "@patina/sqlite";
import { buildRelease, Fleet, type Host, LAST_RELEASE, needsRelease, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { portOn, sampleDuring, untilAll, wrongIn } from "../testing/failover-lists.ts";
import { overApi, UNKNOWN } from "../testing/local-lookups.ts";

const SOON = { timeout: 60_000 };

async function put({ name, ip, client }: Host, app: string, state = "started"): Promise<void> {
  const body = { id: `${app}-${name}`, app, address: `${ip}:${portOn(name, 0)}`, worker: name, state };
  await client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function patternsAt({ client }: Host): Promise<readonly string[]> {
  return (await client.call(API.getLocalApps)).patterns;
}

async function add({ client }: Host, pattern: string): Promise<void> {
  await client.call(API.changeLocalApps, { body: { add: [pattern] } });
}

/** Waits for two more heartbeats of each host's region, so that whatever the first one causes has happened. */
async function untilHeard(router: Host, hosts: readonly Host[]): Promise<void> {
  const heard = new Map(hosts.map(({ cluster }) => [cluster, new Set<number>()]));
  const hasHeardAll = async (): Promise<boolean> => {
    for (const { region, heartbeatMs } of (await router.client.call(API.listRegions)).regions)
      heard.get(region)?.add(heartbeatMs);
    return heard.values().every(({ size }) => size > 2);
  };
  await until("the regions have sent heartbeats", hasHeardAll, SOON.timeout);
}

test("a worker without lookups at the routers learns of a new region before they fail", async () => {
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 1 }, machines: 0 });
  onTestFinished(async () => fleet.stop());
  const iad = fleet.host("iad-1");
  const readSavedRegions = (): unknown => {
    const db = new Database(join(iad.nodeDir, "followed.db"), { readonly: true });
    try {
      return db.prepare("SELECT regions FROM link").pluck().get();
    } finally {
      db.close();
    }
  };
  await put(iad, "db");
  await add(iad, "db");
  await expect.poll(readSavedRegions, SOON).toContain("iad");
  await fleet.addRegion("fra");
  await fleet.add("fra");
  await expect.poll(readSavedRegions, { timeout: 2 * SOON.timeout }).toContain("fra");
  await fleet.host("global-1").stop();
  await untilAll([overApi(iad, "db/endpoints?near=fra")], UNKNOWN);
});

describe("a standalone fleet that grows to three regions", () => {
  let fleet: Fleet;
  let iad: Host;
  let fra: Host;
  let syd: Host;
  let router: Host;

  beforeAll(async () => {
    fleet = await Fleet.start({ hosts: { iad: 1 }, machines: 0, initFlags: ["--standalone"] });
    iad = fleet.host("iad-1");
    for (const app of ["db", "web"]) await put(iad, app);
    await outputOf(fleet.patina("apps", "local", "add", "db"));
  });
  afterAll(async () => fleet.stop());

  async function addRegion(region: string): Promise<Host> {
    await fleet.addRegion(region);
    const host = await fleet.add(region);
    await put(host, "db", "stopped");
    return host;
  }

  async function expectOwnDatabaseDuring(hosts: readonly Host[], work: () => Promise<void>): Promise<void> {
    const lookups = hosts.flatMap((host) => ["endpoints", "placement"].map((it) => overApi(host, `db/${it}`)));
    expect(wrongIn(await sampleDuring(lookups, work), /^$|^unknown$|^error/)).toEqual([]);
  }

  test("a local database stays local from one region to three, with the routers down at each step", async () => {
    await untilAll([overApi(iad, "db/endpoints?near=us-east-1")], "iad-1");
    router = await fleet.install("global");
    await fleet.renew();
    await untilAll([overApi(iad, "db/endpoints?near=fra"), overApi(iad, "db/placement?near=fra")], UNKNOWN);
    await untilAll([overApi(iad, "db/endpoints")], "iad-1");
    fra = await addRegion("fra");
    await add(fra, "early");

    await expectOwnDatabaseDuring([fra], async () => {
      await router.start();
      await expect.poll(async () => patternsAt(fra), SOON).toEqual(["db", "early"]);
      await untilAll([overApi(fra, "web/endpoints")], "iad-1");
      await router.stop();
      await fra.restart();
      syd = await addRegion("syd");
    });
    await expectOwnDatabaseDuring([fra, syd], async () => {
      await router.start();
      await expect.poll(async () => patternsAt(syd), SOON).toEqual(["db"]);
      await untilAll([overApi(syd, "web/endpoints")], "iad-1");
      await router.stop();
      await syd.restart();
      await untilAll([overApi(fra, "db/endpoints"), overApi(syd, "db/endpoints")], "");
    });
    await router.start();
  });

  test("from then on, no cluster takes another's patterns, even after a rollback of either tier", async () => {
    await add(router, "at-routers");
    await add(iad, "in-iad");
    for (const cluster of [["--global"], ["--region", "syd"]]) {
      await outputOf(fleet.patina("checkpoint", "create", ...cluster));
      await outputOf(fleet.patina("region", "restore", ...cluster, "--from", "latest", "--replace", "--yes"));
    }
    await outputOf(fleet.patina("region", "restore", "--global", "--from", "regions", "--replace", "--yes"));
    await untilHeard(router, [iad, fra, syd]);
    const patterns = await Promise.all([router, iad, fra, syd].map(patternsAt));
    expect(patterns.map(String)).toEqual(["at-routers,db", "db,in-iad", "db,early", "db"]);
  });

  test("routers that start without data give a new region no rule until the first region has returned", async () => {
    await iad.stop();
    await put(fra, "db");
    // `syd` starts over under its name too.
    for (const host of [router, syd]) await host.loseDisk();
    for (const cluster of ["global", "syd"]) eraseCheckpoints(fleet, cluster);
    await Promise.all([router.start(), syd.start()]);

    await expectOwnDatabaseDuring([syd], async () => {
      await untilHeard(router, [fra, syd]);
      await untilAll([overApi(router, "db/endpoints")], UNKNOWN);
      // A region that has its rule is not affected.
      await put(syd, "queue");
      await untilAll([overApi(fra, "queue/endpoints")], String(portOn(syd.name, 0)));
      await expect.poll(async () => JSON.stringify(await router.readiness()), SOON).toContain("every app as local");
      await iad.start();
      await expect.poll(async () => patternsAt(syd), SOON).toEqual(["db", "in-iad"]);
      await untilAll([overApi(syd, "web/endpoints")], "iad-1");
    });
  });
});

function eraseCheckpoints(fleet: Fleet, cluster: string): void {
  for (const path of globSync(`${fileURLToPath(fleet.checkpoints)}/**/v1/${cluster}`))
    rmSync(path, { recursive: true });
}

test("the routers cannot change a region that met them without local apps", async () =>
  Fleet.with({ hosts: { global: 1, iad: 1, fra: 1 }, machines: 0 }, async (fleet) => {
    const [router, iad, fra] = [fleet.host("global-1"), fleet.host("iad-1"), fleet.host("fra-1")];
    await put(iad, "web");
    await add(router, "*");
    await untilHeard(router, [iad, fra]);
    expect([await patternsAt(iad), await patternsAt(fra)]).toEqual([[], []]);
    await untilAll([overApi(fra, "web/endpoints")], "iad-1");

    // A region that starts over is new, although the routers know its name.
    await fra.loseDisk();
    eraseCheckpoints(fleet, "fra");
    await fra.start();
    await expect.poll(async () => patternsAt(fra), SOON).toEqual(["*"]);
  }));

test("a region that the last release had connected is not new", needsRelease(LAST_RELEASE), async () => {
  const release = buildRelease(LAST_RELEASE);
  await Fleet.with({ hosts: { global: 1, iad: 1 }, machines: 0, madeBy: release, release }, async (fleet) => {
    const [router, iad] = [fleet.host("global-1"), fleet.host("iad-1")];
    await iad.stop();
    await router.upgrade();
    await add(router, "*");
    await iad.upgrade();
    await untilHeard(router, [iad]);
    await iad.downgrade(release);
    await untilHeard(router, [iad]);
    expect(await patternsAt(iad)).toEqual([]);
  });
});

test("new routers take the rule of the last release's region, and pass it on", needsRelease(LAST_RELEASE), async () => {
  const release = buildRelease(LAST_RELEASE);
  await Fleet.with({ hosts: { iad: 1 }, machines: 0, initFlags: ["--standalone"], release }, async (fleet) => {
    await add(fleet.host("iad-1"), "db");
    await fleet.add("global");
    await fleet.addRegion("fra");
    const fra = await fleet.add("fra", { release });
    await expect.poll(async () => patternsAt(fra), SOON).toEqual(["db"]);
  });
});
