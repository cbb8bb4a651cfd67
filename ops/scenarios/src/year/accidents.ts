/** Plays an accident, ends it, and says which wrong answers the guide expects meanwhile. */
import { setTimeout as delay } from "node:timers/promises";
import { Rng } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Host } from "@patina/testkit";
import { type Fault, playFault } from "../runner/plan.js";
import type { Allowance } from "./checks/verdicts.js";
import { DELAYS_MS } from "./delays.js";
import type { Accident, PlannedAccident } from "./plan.js";
import { SERVED_APP } from "./services.js";
import { disturb, GLOBAL, REGIONS, type Scene, startBlank } from "./world.js";

/** Departure, eviction and forgetting each need some seconds of their own. */
const ABSENCE = { skips: 3, stepMs: 8000 };

interface Happening extends Required<Fault> {
  readonly allowance: Allowance;
}

/** Undefined if the accident finds nothing to hit. */
type Prepare = (scene: Scene, rng: Rng) => Happening | undefined;

const PREPARE: Readonly<Record<Accident, Prepare>> = {
  crash: atHost((scene, host) => ({ begin: async () => host.kill(), end: async () => boot(scene, host) })),
  freeze: atHost((_, host) => ({ begin: async () => host.freeze(), end: async () => host.thaw() })),
  "disk-loss": atHost(diskLoss),
  "power-loss": atHost(powerLoss),
  "cut-host": cutHost,
  "cut-region": cutRegion,
  "routers-down": routersDown,
  "store-down": storeDown,
  "registrar-down": registrarDown,
};

export async function playAccident(scene: Scene, planned: PlannedAccident): Promise<void> {
  let endAllowance: ((afterMs: number) => void) | undefined;
  const prepare = (): Fault | undefined => {
    const happening = PREPARE[planned.kind](scene, new Rng(planned.seed));
    endAllowance = happening && scene.verdicts.allow(happening.allowance);
    return happening;
  };
  await playFault(planned, prepare, scene.say);
  endAllowance?.(DELAYS_MS.recovery);
}

function atHost(prepare: (scene: Scene, host: Host) => Pick<Happening, "begin" | "end">): Prepare {
  return (scene, rng) => {
    const host = rng.pick(scene.fleet.hosts().filter((each) => !scene.claimed.has(each) && each.isWanted));
    if (host === undefined) return undefined;
    scene.claimed.add(host);
    const { begin, end } = prepare(scene, host);
    const beginAndNote = async (): Promise<void> => {
      const beginning = begin(); // A lost disk asks for earlier disturbances.
      disturb(scene, host.cluster);
      await beginning;
    };
    return { to: host.name, allowance: whileAway(host), begin: beginAndNote, end };
  };
}

/** The machines of a silent worker leave the lists, and its agent lacks what has changed meanwhile until it has caught up. */
export function whileAway(host: Host): Allowance {
  const isRecent = since(monotonicMs());
  return {
    endpoints: ({ at, kind, machine, changedMs }) =>
      (machine.worker === host && kind === "missing") || (at === host && isRecent(changedMs)),
    revocations: (at, revokedMs) => at === host && isRecent(revokedMs),
  };
}

function since(beganMs: number): (changedMs: number) => boolean {
  return (changedMs) => changedMs > beganMs - DELAYS_MS.change;
}

async function boot(scene: Scene, host: Host): Promise<void> {
  await startBlank(scene, [host], async () => host.start());
}

function diskLoss(scene: Scene, host: Host): Pick<Happening, "begin" | "end"> {
  const { ledger, disturbedMs } = scene;
  const begin = async (): Promise<void> => {
    const sinceMs = (disturbedMs.get(host.cluster) ?? monotonicMs()) - DELAYS_MS.replication;
    await host.loseDisk();
    ledger.mayLose((each) => each === host, sinceMs);
  };
  return { begin, end: async () => boot(scene, host) };
}

function powerLoss(scene: Scene, host: Host): Pick<Happening, "begin" | "end"> {
  const { fleet, services, verdicts } = scene;
  const machines = fleet.machines.running().filter(({ worker }) => worker === host);
  const begin = async (): Promise<void> => {
    verdicts.allow({ endpoints: ({ machine }) => machine.worker === host, requests: true })(DELAYS_MS.death);
    await Promise.all([fleet.powerOff(host), services.kill(host)]);
  };
  const end = async (): Promise<void> => {
    fleet.machines.revive(machines);
    await Promise.all([boot(scene, host), services.has(host) ? services.start(host) : undefined]);
  };
  return { begin, end };
}

function cutHost(scene: Scene, rng: Rng): Happening | undefined {
  const { fleet } = scene;
  const host = rng.pick(fleet.workers);
  if (host === undefined) return undefined;
  const isRecent = since(monotonicMs());
  const lostMs = monotonicMs() + DELAYS_MS.loss;
  const allowance: Allowance = {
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
  return { to: host.name, allowance, begin: async () => fleet.cutOff([host]), end: async () => fleet.heal() };
}

/** Both sides keep the other's machines as last known, until the routers count the region as lost. */
function cutRegion({ fleet, blank }: Scene, rng: Rng): Happening {
  const region = rng.pick(REGIONS) ?? REGIONS[0];
  const isRecent = since(monotonicMs());
  const others = fleet.hosts().filter(({ cluster }) => cluster !== region);
  const lostMs = monotonicMs() + DELAYS_MS.loss;
  return {
    to: region,
    allowance: {
      endpoints: ({ at, kind, machine, changedMs }) => {
        const isAcross = (at.cluster === region) !== (machine.worker.cluster === region);
        const isLost = kind === "missing" && machine.worker.cluster === region && monotonicMs() > lostMs;
        return isAcross && (isLost || isRecent(changedMs) || blank.has(at));
      },
    },
    begin: async () => fleet.cutOff(fleet.hosts(region), others),
    end: async () => fleet.heal(),
  };
}

/** Workers keep the machines of other regions as last known. */
function routersDown({ fleet, claimed, blank }: Scene): Happening | undefined {
  const routers = fleet.hosts(GLOBAL);
  if (routers.some((host) => claimed.has(host))) return undefined;
  for (const host of routers) claimed.add(host);
  const isRecent = since(monotonicMs());
  return {
    to: "all routers",
    allowance: {
      endpoints: ({ at, machine, changedMs }) =>
        at.cluster !== machine.worker.cluster && (isRecent(changedMs) || blank.has(at)),
      revocations: (at, revokedMs) => at.cluster === GLOBAL && isRecent(revokedMs),
    },
    begin: async () => fleet.killAgents(GLOBAL),
    end: async () => fleet.startAgents(GLOBAL),
  };
}

function storeDown({ store }: Scene): Happening | undefined {
  if (store === undefined) return undefined;
  return { to: "the store", allowance: {}, begin: async () => store.freeze(), end: async () => store.thaw() };
}

function registrarDown({ fleet, services, claimed }: Scene, rng: Rng): Happening | undefined {
  const host = rng.pick(fleet.workers.filter((each) => !claimed.has(each) && services.has(each)));
  if (host === undefined) return undefined;
  claimed.add(host);
  const registrar = services.registrar(host);
  return {
    to: host.name,
    allowance: {
      endpoints: ({ kind, machine }) => machine.worker === host && machine.app === SERVED_APP && kind === "missing",
    },
    begin: async () => registrar.kill(),
    end: async () => registrar.launch(),
  };
}

/** A worker is cut off while days pass. The others evict it and forget deletions, so it has to merge when it returns. */
export async function playAbsence(scene: Scene, seed: number, hours: number): Promise<void> {
  const skip = async (): Promise<void> => {
    for (let step = 0; step < ABSENCE.skips; step++) {
      await delay(ABSENCE.stepMs);
      await scene.fleet.skip({ hours: hours / ABSENCE.skips });
    }
  };
  const lastsMs = (ABSENCE.skips + 1) * ABSENCE.stepMs;
  await Promise.all([playAccident(scene, { kind: "cut-host", afterMs: 0, lastsMs, seed }), skip()]);
}
