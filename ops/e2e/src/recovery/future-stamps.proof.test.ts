/** Stamps from the future reach no new host through the store, and a restore takes them out of a cluster that has them. */
import { PatinaClient } from "@patina/api/client";
import { Fleet, type Host, succeeds, until } from "@patina/testkit";
import { expect, test } from "vitest";
import { applyRemedy, expectHealed } from "../testing/future-stamps.ts";
import { machineIds, SOON } from "../testing/workers.ts";

const YEAR_HOURS = 365 * 24;

/** The local socket takes writes whatever the clock says. */
async function writeAt({ socket }: Host, sql: string): Promise<void> {
  const local = new PatinaClient(`unix:${socket}`, { timeoutMs: SOON.timeout });
  await until("it takes a write", async () => succeeds(local.transact([sql])), SOON.timeout);
}

const insert = (id: string): string =>
  `INSERT OR REPLACE INTO machines (id, app, state) VALUES ('${id}', 'jobs', 'started')`;

test.each([2, YEAR_HOURS, -YEAR_HOURS])(
  "the only host recovers from a clock that was off by %i hours from its boot",
  async (hours) => {
    await Fleet.with({ hosts: { global: 1, iad: 1 }, machines: 2 }, async (fleet) => {
      const only = fleet.host("iad-1");
      await writeAt(only, insert("deleted"));
      await only.stop();
      await only.setClock({ hours });
      only.launch();
      await writeAt(only, insert("added"));
      await writeAt(only, "DELETE FROM machines WHERE id = 'deleted'");
      await only.correctClock();
      if (hours > 0) await applyRemedy(fleet, only);
      else await until("it has the right time", async () => succeeds(only.members()), SOON.timeout);
      await expectHealed(fleet, only);
      expect(await machineIds(only)).toEqual(["added", ...fleet.machines.running().map(({ id }) => id)].sort());
    });
  },
);

test.each([2, YEAR_HOURS])("the global cluster recovers from a router that was %i hours ahead", async (hours) => {
  await Fleet.with({ hosts: { global: 1, iad: 1 }, machines: 2 }, async (fleet) => {
    const router = fleet.host("global-1");
    await router.stop();
    await router.setClock({ hours });
    await router.start();
    const isAhead = (): boolean => router.log().split("checkpoint taken").length > taken;
    const taken = router.log().split("checkpoint taken").length;
    await fleet.skip({ seconds: 600 });
    await until("it has noted a checkpoint", isAhead, SOON.timeout);
    await router.correctClock();
    await until("it has restarted with the right time", () => router.failures.length > 0, SOON.timeout);
    await applyRemedy(fleet, router);
    await expectHealed(fleet, fleet.host("iad-1"));
  });
});
