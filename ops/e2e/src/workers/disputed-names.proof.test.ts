/** Two hosts have one name on the two sides of a cut, or after both were removed. The simulator plays the other histories of names. */
import { Fleet, type Host, outputOf, until, untilJoined } from "@patina/testkit";
import { expect, test } from "vitest";
import { expectPassing, machineIds, SOON } from "../testing/workers.ts";

const ORDERS = "_patina_rows__patina_orders";

async function valueAt({ client }: Host, sql: string): Promise<unknown> {
  return (await client.query(sql)).rows[0]?.[0];
}

test("a row that was handed to a host behind a cut outlasts the drop of that host's namesake", async () =>
  Fleet.with({ hosts: { global: 1, iad: 3 }, machines: 0, daysAgo: 30 }, async (fleet) => {
    const [elder, giver, far] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
    await outputOf(fleet.patina("workers", "auto-remove", "--region", "iad", "10m"));
    await fleet.machines.start([{ app: "web", id: "handed", worker: giver }]);
    await fleet.untilEqual("iad");
    await fleet.cutOff([elder, giver]);
    const namesake = await fleet.add("iad", { settings: { worker: "iad-1", "gossip.seeds": [far.gossip] } });
    const takeovers = `SELECT count(*) FROM ${ORDERS} WHERE kind LIKE 'tenure/%' AND detail <> ''`;
    await expect.poll(async () => valueAt(namesake, takeovers), SOON).toBe(1);
    await giver.client.request("/v1/handoffs", {
      method: "POST",
      body: { table: "machines", key: "handed", to: "iad-1" },
    });
    await fleet.heal();
    await untilJoined(fleet.hosts("iad"));
    await fleet.untilEqual("iad", SOON.timeout);
    await fleet.remove(namesake, "kill");
    await expectPassing(elder, []);
    const has = async (step: string): Promise<boolean> =>
      (await valueAt(far, `SELECT count(*) FROM ${ORDERS} WHERE active AND detail LIKE '%${step}%'`)) === 1;
    await expect
      .poll(async () => (await has("isRemoved")) || fleet.skip({ seconds: 240 }), { ...SOON, interval: 2000 })
      .toBe(true);
    await fleet.skip({ hours: 5 * 24 });
    // The drop waits until the router has heard one publisher for a minute.
    await until("the namesake's rows are dropped", async () => has("droppedIn"), 180_000);
    await fleet.untilEqual("iad", SOON.timeout);
    expect(await machineIds(elder)).toEqual(["handed"]);
    await expect.poll(async () => (await fleet.patina("status")).stdout, SOON).toContain("get no traffic: handed");
  }));

test("two removed hosts of one name record no takeovers", async () =>
  Fleet.with({ hosts: { global: 1, iad: 2 }, machines: 0 }, async (fleet) => {
    const [other, elder] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await elder.kill();
    const namesake = await fleet.add("iad", { settings: { worker: "iad-2" } });
    await namesake.stop();
    await expect
      .poll(async () => (await other.fetch("/v1/workers/iad-2", { method: "DELETE" })).status, SOON)
      .toBe(200);
    await Promise.all([elder.start(), namesake.start()]);
    await untilJoined(fleet.hosts("iad"));
    const lastMs = async () =>
      valueAt(other, `SELECT max(_patina_hlc) || '' FROM ${ORDERS} WHERE kind LIKE 'tenure/%'`);
    for (const host of [elder, namesake])
      await expect.poll(async () => JSON.stringify(await host.readiness()), SOON).toContain("this worker was removed");
    // An agent looks at its name every second.
    const [before, sinceMs] = [await lastMs(), performance.now()];
    await until("both have looked again", () => performance.now() - sinceMs > 3000);
    expect(await lastMs()).toBe(before);
  }));
