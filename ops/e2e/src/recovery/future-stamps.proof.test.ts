/** Stamps from the future reach no new host through the store, and a restore takes them out of a cluster that has them. */
import { PatinaClient } from "@patina/api/client";
import { EXIT, hlcToMs } from "@patina/base";
import { agentCommand, buildRelease, Fleet, type Host, needsRelease, outputOf, succeeds, until } from "@patina/testkit";
import { expect, test } from "vitest";
import { untilConsistent } from "../testing/fleets.ts";
import { checkpointAt, expectFinding, salvageAt } from "../testing/restores.ts";
import { upgradeAtOnce } from "../testing/upgrades.ts";
import { expectPassing, machineIds, SOON } from "../testing/workers.ts";

const YEAR_HOURS = 365 * 24;
const FINDING = "stamps from the future";

/** The local socket takes writes whatever the clock says. */
async function writeAt({ socket }: Host, sql: string): Promise<void> {
  const local = new PatinaClient(`unix:${socket}`, { timeoutMs: SOON.timeout });
  await until("it takes a write", async () => succeeds(local.transact([sql])), SOON.timeout);
}

const insert = (id: string): string =>
  `INSERT OR REPLACE INTO machines (id, app, state) VALUES ('${id}', 'jobs', 'started')`;

async function aheadMsAt(fleet: Fleet, { client }: Host): Promise<number> {
  const { rows } = await client.query("SELECT CAST(max(hlc) AS TEXT) FROM _patina_origins");
  return hlcToMs(BigInt(String(rows[0]?.[0]))) - fleet.nowMs();
}

/** Runs the command that `status` prints. */
async function applyRemedy(fleet: Fleet, host: Host): Promise<void> {
  await expectFinding(host, FINDING);
  const { status, stdout } = await fleet.patina("status");
  expect([status, stdout]).toEqual([EXIT.findings, expect.stringContaining(FINDING)]);
  await outputOf(fleet.patina(...(/`patina (region restore [^`]+)`/.exec(stdout)?.[1] ?? "").split(" ")));
}

async function expectHealed(fleet: Fleet, worker: Host): Promise<void> {
  await fleet.machines.start(["web", `app-${fleet.machines.running().length}`].map((app) => ({ app, worker })));
  await untilConsistent(fleet, SOON.timeout);
  for (const host of fleet.hosts()) {
    await expectPassing(
      host,
      fleet.machines.running("web").map(({ id }) => id),
    );
    expect(await aheadMsAt(fleet, host), host.name).toBeLessThan(1000);
  }
  await expect.poll(async () => outputOf(fleet.patina("status")), { ...SOON, interval: 3000 }).toBeDefined();
}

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

test.each([2, YEAR_HOURS])(
  "a region recovers from an earlier release that was %i hours ahead",
  needsRelease("84c443d"),
  async (hours) => {
    const settings = () => ({ machine_owners: undefined });
    const release = buildRelease("84c443d");
    await Fleet.with({ hosts: { global: 1, iad: 1 }, machines: 2, settings, release }, async (fleet) => {
      const [sound, ahead] = [fleet.host("iad-1"), await fleet.add("iad", { release })];
      await fleet.untilEqual("iad");
      await ahead.setClock({ hours });
      await writeAt(ahead, insert("contested"));
      await ahead.correctClock();
      await writeAt(ahead, insert("held-back"));
      await writeAt(sound, insert("contested"));
      await writeAt(sound, "DELETE FROM machines WHERE id = 'contested'");
      for (const host of [sound, ahead]) await checkpointAt(host);

      await upgradeAtOnce(fleet, [fleet.host("global-1"), sound]);
      const newcomer = await fleet.install("iad");
      newcomer.launch();
      await expectFinding(newcomer, "rows that the cluster may be missing were saved");
      expect(await aheadMsAt(fleet, newcomer)).toBeLessThan(1000);
      expect(salvageAt(newcomer)).toContain("held-back");
      // The command finds the newcomer by its name, which may not have reached the other agent yet.
      const dismiss = ["salvage", "dismiss", "--region", "iad", "--agent", newcomer.name];
      await until("the rows are dismissed", async () => succeeds(outputOf(fleet.patina(...dismiss))));

      ahead.command = agentCommand(ahead.role, ahead.config, fleet.installed);
      ahead.launch();
      await applyRemedy(fleet, ahead);
      await expectHealed(fleet, ahead);
      expect(await machineIds(sound)).toEqual(["held-back", ...fleet.machines.running().map(({ id }) => id)].sort());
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
