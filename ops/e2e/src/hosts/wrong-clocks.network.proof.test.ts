/** A wrong clock harms only its own host, and only while it is wrong. On the real network, TLS sees that clock too. */
import { PatinaClient } from "@patina/api/client";
import { EXIT, hlcToMs } from "@patina/base";
import { Fleet, type Host, needsRealNetwork, outputOf, succeeds, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { untilConsistent } from "../testing/fleets.ts";
import { expectPassing, SOON } from "../testing/workers.ts";

const YEAR_HOURS = 365 * 24;
let fleet: Fleet;
let apps = 0;

async function setClocks(hosts: readonly Host[], hours: number): Promise<void> {
  await Promise.all(hosts.map(async (host) => host.setClock({ hours })));
}

/** Replaces a machine of the app `web`, and starts a new app, which has to be published. */
async function writeAt(worker: Host): Promise<void> {
  await fleet.machines.stop(
    fleet.machines
      .running("web")
      .filter((it) => it.worker === worker)
      .slice(0, 1),
  );
  await fleet.machines.start(["web", `app-${++apps}`].map((app) => ({ app, worker })));
}

/** No deleted row can return later if no agent holds a stamp from the future. */
async function expectHealed(worker: Host): Promise<void> {
  const beganMs = performance.now();
  const isWell = async (host: Host): Promise<boolean> =>
    (await succeeds(host.members())) &&
    (await host.members()).every(({ state }) => state === "alive") &&
    (await host.readiness()).ready;
  for (const host of fleet.hosts())
    await until(`${host.name} sees its cluster`, async () => isWell(host), SOON.timeout);
  await writeAt(worker);
  await untilConsistent(fleet, SOON.timeout - (performance.now() - beganMs));
  for (const host of fleet.hosts()) {
    await expectPassing(
      host,
      fleet.machines.running("web").map(({ id }) => id),
    );
    const { rows } = await host.client.query("SELECT CAST(max(hlc) AS TEXT) FROM _patina_origins");
    expect(hlcToMs(BigInt(String(rows[0]?.[0]))), host.name).toBeLessThan(fleet.nowMs() + 1000);
  }
}

describe("a clock", needsRealNetwork(), () => {
  let wrong: [worker: Host, router: Host];
  beforeAll(async () => {
    fleet = await Fleet.start({ network: "real", hosts: { global: 2, iad: 3, fra: 1 }, machines: 8 });
    wrong = [fleet.host("iad-3"), fleet.host("global-2")];
  });
  afterAll(async () => fleet.stop());

  test.each([2, YEAR_HOURS, -YEAR_HOURS])(
    "that jumps by %i hours at a worker and a router is named, and stops no write",
    async (hours) => {
      await setClocks(wrong, hours);
      for (const worker of [wrong[0], fleet.host("iad-1")]) await writeAt(worker);
      await fleet.untilEqual("iad");
      for (const host of wrong)
        await expect.poll(async () => JSON.stringify(await host.readiness()), SOON).toContain("this host's clock is");
      const { status, stdout } = await fleet.patina("status");
      expect([status, stdout]).toEqual([EXIT.findings, expect.stringMatching(/iad-3.*this host's clock is/)]);
      await setClocks(wrong, 0);
      await expectHealed(wrong[0]);
    },
  );

  test.each([2, YEAR_HOURS, -YEAR_HOURS])("that is off by %i hours from their boot leaves no trace", async (hours) => {
    await Promise.all(wrong.map(async (host) => host.stop()));
    await setClocks(wrong, hours);
    for (const host of wrong) host.launch();
    await writeAt(fleet.host("iad-1"));
    const local = new PatinaClient(`unix:${wrong[0].socket}`, { timeoutMs: SOON.timeout });
    const update = ["UPDATE machines SET cpus = cpus + 1 WHERE worker = 'iad-3'", []] as const;
    await until("it takes a write", async () => succeeds(local.transact([update])), SOON.timeout);
    await setClocks(wrong, 0);
    await expectHealed(wrong[0]);
  });

  test("that jumps at the only host of a region leaves no trace either", async () => {
    const only = fleet.host("fra-1");
    await only.setClock({ hours: 2 });
    await expect.poll(async () => JSON.stringify(await only.readiness()), SOON).toContain("before a jump");
    await writeAt(only);
    await only.correctClock();
    await expectHealed(only);
    await expect.poll(async () => outputOf(fleet.patina("status")), { ...SOON, interval: 3000 }).toBeDefined();
  });
});
