/** Routers and workers of the last release resolve apps beside those of this checkout, in both directions, also after moves between them. */
import { must } from "@patina/base";
import { persistentOpenMoves, moveMachine } from "@patina/operator";
import { buildRelease, DEFAULT_APP, type Host, LAST_RELEASE, needsRelease, Observer } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { agentsIn, startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { newToken } from "../testing/listeners.ts";
import {
  expectHiddenAt,
  expectHiddenAtRegistrar,
  explanationAt,
  plantSecret,
  withXds,
} from "../testing/planted-output.ts";

test(
  "every interface that a host has is right, whether its routers and regions run the last release or today's",
  { ...needsRelease(LAST_RELEASE), timeout: 600_000 },
  async () => {
    const release = buildRelease(LAST_RELEASE);
    const fleet = await startQuietFleet({ global: 0, iad: 0, fra: 0 });
    onTestFinished(async () => fleet.stop());
    const router = await fleet.add("global", { release });
    const newWorker = await fleet.add("iad");
    const oldWorker = await fleet.add("fra", { release });

    async function expectAllRight(): Promise<void> {
      await fleet.machines.spread(DEFAULT_APP, 4, fleet.workers);
      await untilConsistent(fleet);
      const observers = [
        await Observer.start(fleet),
        await Observer.start(fleet, { at: ({ role }) => role === "regional", interfaces: ["everywhere"] }),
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
      expect(await persistentOpenMoves(agentsIn(fleet), 0)).toEqual({ settled: [], open: [], unread: [] });
      for (const observer of observers) await observer.untilRight();
      for (const observer of observers) expect(await observer.stop()).toMatchObject({ silentSeconds: 0 });
    }

    await expectAllRight();
    await router.upgrade();
    await expectAllRight();
  },
);

test(
  "a region that goes back to the last release, host by host, keeps publishing to today's router",
  { ...needsRelease(LAST_RELEASE), timeout: 600_000 },
  async () => {
    const release = buildRelease(LAST_RELEASE);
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
);

test(
  "a large app and its changes cross links with the last release at either end",
  { ...needsRelease(LAST_RELEASE), timeout: 600_000 },
  async () => {
    const release = buildRelease(LAST_RELEASE);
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
);

test(
  "a stale worker of either release gets its region's list from a router of either release",
  { ...needsRelease(LAST_RELEASE), timeout: 600_000 },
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

    async function untilBothList(machines: number): Promise<void> {
      type List = { complete: boolean; endpoints?: unknown[] };
      const listAt = async ({ client }: Host) => {
        const list = await client.request<List>(`/v1/apps/${DEFAULT_APP}/endpoints`, { accept: [503] });
        return [list.endpoints?.length, list.complete];
      };
      for (const host of [newWorker, oldWorker])
        await expect.poll(async () => listAt(host), { timeout: 60_000 }).toEqual([machines, true]);
    }

    await untilBothList(2);
    await router.upgrade();
    await fleet.machines.spread(DEFAULT_APP, 1, peers);
    await untilBothList(3);
  },
);

test(
  "a check's output stays hidden, although the last release has stored, relayed or cached it",
  { ...needsRelease(LAST_RELEASE), timeout: 600_000 },
  async () => {
    const release = buildRelease(LAST_RELEASE);
    const fleet = await startQuietFleet({ global: 0, iad: 0, fra: 0 }, withXds);
    onTestFinished(async () => fleet.stop());
    const router = await fleet.add("global", { release });
    const [oldIad, newIad] = [await fleet.add("iad", { release }), await fleet.add("iad")];
    const [oldFra, newFra] = [await fleet.add("fra", { release }), await fleet.add("fra")];
    const tokens = new Map<string, string>();
    for (const cluster of ["global", "iad", "fra"])
      tokens.set(cluster, await newToken(fleet, cluster, "--right", "discover"));
    const tokenFor = ({ cluster }: Host): string => must(tokens.get(cluster), "a token");
    const [byOld, byNew] = [await plantSecret(oldIad, "till"), await plantSecret(newFra, "safe")];

    for (const host of fleet.hosts()) await expectHiddenAt(host, tokenFor(host), byNew);
    for (const host of [newIad, newFra]) await expectHiddenAt(host, tokenFor(host), byOld);
    await expectHiddenAtRegistrar(byNew, byOld);
    expect(await explanationAt(newIad, "till")).toContain(byOld.secret);

    // The old worker saves the app with its output, and has nothing else to serve after its upgrade.
    const cachedAtOldFra = async (): Promise<string> => oldFra.client.text("/v1/apps/till/placement");
    await expect.poll(cachedAtOldFra, { timeout: 45_000 }).toContain(byOld.secret);
    await router.stop();
    await oldFra.upgrade();
    await expectHiddenAt(oldFra, tokenFor(oldFra), byOld);

    await newIad.stop();
    await router.upgrade();
    await expectHiddenAt(router, tokenFor(router), byOld);
    expect(await explanationAt(router, "till")).toContain(byOld.secret);
  },
);
