/** Routers and workers of earlier releases resolve apps beside those of this checkout, in both directions, also after moves between them. */
import { must } from "@patina/base";
import { lastingOpenMoves, moveMachine } from "@patina/operator";
import { buildRelease, DEFAULT_APP, type Host, hasRelease, LAST_RELEASE, Observer } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { agentsIn, startQuietFleet, untilConsistent } from "../testing/fleets.js";

/** A stale worker has turned to a router by then, if that can help. */
const BORROWED_BY_MS = 12_000;

test.skipIf(!hasRelease("b5eda3d")).each([LAST_RELEASE, "b5eda3d"] as const)(
  "every interface that a host has is right, whether its routers and regions run %s or today's release",
  async (commit) => {
    const release = buildRelease(commit);
    const fleet = await startQuietFleet({ global: 0, iad: 0, fra: 0 });
    onTestFinished(async () => fleet.stop());
    const router = await fleet.add("global", { release });
    const newWorker = await fleet.add("iad");
    const oldWorker = await fleet.add("fra", { release });
    const lacksInterfaces = new Set<Host>(commit === "b5eda3d" ? [router, oldWorker] : []);

    async function expectAllRight(): Promise<void> {
      await fleet.machines.spread(DEFAULT_APP, 4, fleet.workers);
      await untilConsistent(fleet);
      const observers = [
        await Observer.start(fleet, { at: (host) => !lacksInterfaces.has(host) }),
        await Observer.start(fleet, { at: (host) => host === newWorker, interfaces: ["everywhere"] }),
        await Observer.start(fleet, {
          at: (host) => host === oldWorker,
          interfaces: ["placement", "everywhere", "consul"],
        }),
        await Observer.start(fleet, {
          at: (host) => host === router,
          interfaces: ["placement", "watch", "dns", "consul", "prometheus"],
        }),
      ];
      await fleet.machines.stop(fleet.machines.running().slice(0, 3));
      await fleet.machines.spread(DEFAULT_APP, 2, fleet.workers);
      let [machine] = await fleet.machines.start([{ app: DEFAULT_APP, worker: newWorker }]);
      for (const worker of [oldWorker, newWorker, oldWorker]) {
        machine = await fleet.machines.move(must(machine, "a machine"), worker, async ({ id, address }) =>
          moveMachine({
            fleet: agentsIn(fleet),
            table: "machines",
            id,
            to: worker.name,
            set: { address },
            say: () => undefined,
          }),
        );
      }
      expect(await lastingOpenMoves(agentsIn(fleet), 0)).toEqual({ settled: [], open: [], unread: [] });
      for (const observer of observers) await observer.untilRight();
      for (const observer of observers) expect(await observer.stop()).toMatchObject({ silentSeconds: 0 });
    }

    await expectAllRight();
    lacksInterfaces.delete(router);
    await router.upgrade();
    await expectAllRight();
  },
  600_000,
);

test.skipIf(!hasRelease("b5eda3d")).each([LAST_RELEASE, "b5eda3d"] as const)(
  "a region that goes back to %s, host by host, keeps publishing to today's router",
  async (commit) => {
    const release = buildRelease(commit);
    const fleet = await startQuietFleet({ global: 1, iad: 2 }, {}, { release, madeBy: release });
    onTestFinished(async () => fleet.stop());
    for (const host of fleet.hosts()) await host.upgrade();
    await fleet.machines.spread("before", 2, fleet.workers);
    await untilConsistent(fleet);
    for (const host of fleet.workers) {
      await host.downgrade(release);
      await fleet.machines.spread(`after-${host.name}`, 2, fleet.workers);
      await untilConsistent(fleet);
    }
    const { apps } = await fleet.client("global-1").request<{ apps: unknown[] }>("/v1/apps");
    expect(apps).toHaveLength(3);
  },
  600_000,
);

// 84c443d sends a whole app for each change.
test.skipIf(!hasRelease("84c443d")).each([LAST_RELEASE, "84c443d"] as const)(
  "a large app and its changes cross links with %s at either end",
  async (commit) => {
    const release = buildRelease(commit);
    const fleet = await startQuietFleet({ global: 0, iad: 0, fra: 0 });
    onTestFinished(async () => fleet.stop());
    const router = await fleet.add("global", { release });
    await fleet.add("iad");
    await fleet.add("fra", { release });
    await fleet.machines.spread(DEFAULT_APP, 1200, fleet.workers);

    async function expectAllRight(): Promise<void> {
      await untilConsistent(fleet);
      const observer = await Observer.start(fleet, { interfaces: ["endpoints", "everywhere", "watch", "consul"] });
      await fleet.machines.stop(fleet.machines.running().slice(0, 30));
      await fleet.machines.spread(DEFAULT_APP, 30, fleet.workers);
      await observer.untilRight();
      expect(await observer.stop()).toMatchObject({ falseAges: 0, falseAbsences: 0 });
    }

    await expectAllRight();
    await router.upgrade();
    await expectAllRight();
  },
  600_000,
);

test.skipIf(!hasRelease(LAST_RELEASE))(
  "a stale worker answers from its own copy until it and its router run today's release",
  async () => {
    const release = buildRelease(LAST_RELEASE);
    const fleet = await startQuietFleet({ global: 0, iad: 0 });
    onTestFinished(async () => fleet.stop());
    const router = await fleet.add("global", { release });
    const peers = [await fleet.add("iad"), await fleet.add("iad", { release }), await fleet.add("iad")];
    const [newWorker, oldWorker] = [await fleet.add("iad"), await fleet.add("iad", { release })];
    await fleet.machines.spread(DEFAULT_APP, 1, peers);
    await untilConsistent(fleet);
    await fleet.untilEqual("iad");
    await fleet.cutOff([newWorker, oldWorker], peers);
    await fleet.machines.spread(DEFAULT_APP, 1, peers);

    async function untilLists(host: Host, machines: number, isOld: boolean): Promise<void> {
      type List = { complete: boolean; ageMs: number; endpoints?: unknown[] };
      const standing = async () => {
        const list = await host.client.request<List>(`/v1/apps/${DEFAULT_APP}/endpoints`, { accept: [503] });
        return [list.endpoints?.length, list.complete, list.ageMs > BORROWED_BY_MS];
      };
      await expect.poll(standing, { timeout: 60_000 }).toEqual([machines, !isOld, isOld]);
    }

    for (const host of [newWorker, oldWorker]) await untilLists(host, 1, true);
    await router.upgrade();
    await untilLists(newWorker, 2, false);
    await untilLists(oldWorker, 1, true);
  },
  600_000,
);
