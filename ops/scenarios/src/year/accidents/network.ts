/** Accidents in which packets vanish without a word to either end. */
import { setTimeout as delay } from "node:timers/promises";
import { must, type Rng } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Fleet, Host } from "@patina/testkit";
import type { Allowance, WrongEndpoint } from "../checks/verdicts.ts";
import { DELAYS_MS } from "../delays.ts";
import {
  bystandersWorker,
  disturb,
  GLOBAL,
  machinesOn,
  REGIONS,
  ROAMING_APP,
  type Scene,
  workersOf,
} from "../world.ts";
import { fromNowOn, type Happening, type Prepare } from "./happening.ts";

type Packets = NonNullable<Parameters<Fleet["drop"]>[1]>;

/** A worker reaches no other host. */
export function cutHost(scene: Scene, rng: Rng): Happening {
  const host = must(rng.pick(workersOf(scene.fleet)), "a worker");
  const isRecent = fromNowOn();
  const lostMs = monotonicMs() + DELAYS_MS.loss;
  const allowance: Allowance = {
    ageless: ({ at, kind, machine }) => kind === "missing" && machine.worker === host && at !== host,
    endpoints: ({ at, through, kind, machine, changedMs }) => {
      // A host that reaches no other member ranks its region last, with its own machines.
      if (at === host && kind === "missing" && monotonicMs() > lostMs) return true;
      // A placement everywhere comes from a router, which asks the other side about this host's own machines, too.
      const isAcross = (at === host) !== (machine.worker === host) || (at === host && through === "placement");
      return isAcross && (kind === "missing" || isRecent(changedMs));
    },
    revocations: (_, revokedMs) => isRecent(revokedMs),
  };
  disturb(scene, host.cluster);
  const days = { duringDays: { removed: host }, afterDays: whileMerging(host) };
  const out = machinesOn(scene.fleet, [host]);
  return { to: host.name, allowance, out, ...days, ...dropping(scene.fleet, [host], {}) };
}

/** Both sides keep the other's machines as last known, until the routers count the region as lost. */
export function cutRegion({ fleet, blank, verdicts }: Scene, rng: Rng): Happening {
  const region = must(rng.pick(REGIONS), "a region");
  const isRecent = fromNowOn();
  const others = fleet.hosts().filter(({ cluster }) => cluster !== region);
  const lostMs = monotonicMs() + DELAYS_MS.loss;
  const allowance: Allowance = {
    endpoints: ({ at, kind, machine, changedMs }) => {
      const isAcross = (at.cluster === region) !== (machine.worker.cluster === region);
      const isLost = kind === "missing" && machine.worker.cluster === region && monotonicMs() > lostMs;
      return isAcross && (isLost || isRecent(changedMs) || blank.has(at));
    },
  };
  const hosts = fleet.hosts(region);
  const [cut, endSilence] = [dropping(fleet, hosts, { to: others }), verdicts.silence(region)];
  const end = async (): Promise<void> => {
    await cut.end();
    endSilence();
  };
  return { to: region, allowance, out: machinesOn(fleet, hosts), begin: cut.begin, end };
}

/**
 * A worker loses these packets to and from the rest of its region, while routers reach both sides. Only a side that hears no probes may
 * take the other for dead, but a majority may demote the worker's machines once its changes are late. Other regions' machines stay right everywhere.
 */
export function dropInRegion(packets: Packets): Prepare {
  return (scene, rng) => {
    const { fleet } = scene;
    const host = must(rng.pick(workersOf(fleet)), "a worker");
    const peers = fleet.peersOf(host);
    const isRecent = fromNowOn();
    const stopsProbes = packets.aboveBytes === undefined && packets.protocol !== "tcp";
    const isAcross = ({ at, machine: { worker } }: WrongEndpoint): boolean => {
      if (worker.cluster !== host.cluster) return false;
      if (at.cluster === host.cluster) return (at === host) !== (worker === host);
      // Routers turn to the majority. In an even split, each stays with one side.
      return worker === host || peers.length === 1;
    };
    const isDemoted = ({ at, through, machine }: WrongEndpoint): boolean =>
      peers.length > 1 && machine.worker === host && (at !== host || through === "placement");
    const allowance: Allowance = {
      ageless: (wrong) => wrong.kind === "missing" && ((stopsProbes && isAcross(wrong)) || isDemoted(wrong)),
      endpoints: (wrong) => {
        const { at, kind, machine, changedMs } = wrong;
        // A worker that hears a router, but less than half of its region, may rank that region last.
        const isLost = stopsProbes && at === host && machine.worker === host && kind === "missing";
        return isLost || (isAcross(wrong) && isRecent(changedMs));
      },
      revocations: (at, revokedMs) => at.cluster === host.cluster && isRecent(revokedMs),
      isNoticedLate: true,
    };
    disturb(scene, host.cluster);
    const afterDays = stopsProbes ? whileMerging(host) : {};
    return { to: host.name, allowance, afterDays, ...dropping(fleet, [host], { ...packets, to: peers }) };
  };
}

/**
 * Both routers answer, but their replication stands still. An app then changes its region, which publishes to only one of them, so the
 * other's index is behind. The app returns in the end.
 */
export function routerBehind({ fleet }: Scene, rng: Rng): Happening {
  const routers = fleet.hosts(GLOBAL);
  const visited = must(rng.pick(workersOf(fleet)), "a worker");
  const packets: Packets = rng.chance(0.5) ? { protocol: "tcp" } : {};
  const cut = dropping(fleet, routers.slice(0, 1), { ...packets, to: routers.slice(1) });
  const moveTo = async (worker: Host): Promise<void> => {
    const old = fleet.machines.running(ROAMING_APP);
    await fleet.machines.spread(ROAMING_APP, 1, [worker]);
    await fleet.machines.stop(old);
  };
  const allowance: Allowance = {
    endpoints: ({ kind, machine, changedMs }) =>
      machine.app === ROAMING_APP && kind === "missing" && monotonicMs() < changedMs + DELAYS_MS.detour,
    isNoticedLate: true,
  };
  const settle = async (): Promise<void> => {
    await delay(DELAYS_MS.change); // No age can tell of a gap before it is noticed.
    await moveTo(visited);
  };
  const end = async (): Promise<void> => {
    await moveTo(bystandersWorker(fleet));
    await cut.end();
  };
  return { to: `${packets.protocol ?? "all"} packets between the routers`, allowance, begin: cut.begin, settle, end };
}

/** The region may have dropped this worker's rows, which are missing until it has written them again. */
function whileMerging(host: Host): Allowance {
  const isRecent = fromNowOn();
  return {
    ageless: ({ kind, machine }) => kind === "missing" && machine.worker === host,
    // A router may still follow the side that lacks the other's changes.
    endpoints: ({ machine, changedMs }) => machine.worker.cluster === host.cluster && isRecent(changedMs),
  };
}

function dropping(fleet: Fleet, hosts: readonly Host[], packets: Packets): Pick<Happening, "begin" | "end"> {
  let end: (() => void) | undefined;
  return { begin: () => (end = fleet.drop(hosts, packets)), end: () => end?.() };
}
