/** Accidents of one host: its agent, its power, its disk, its clock, its registrar, and a copy of it. */
import { must, type Rng } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Host } from "@patina/testkit";
import type { Allowance } from "../checks/verdicts.ts";
import { DELAYS_MS } from "../delays.ts";
import { SERVED_APP } from "../services.ts";
import { machinesOn, type Scene, startBlank } from "../world.ts";
import { type AtHost, fromNowOn, type Happening, whileAway } from "./happening.ts";

/** TLS sees the wrong clock, and the year's last certificates are two days from their start or end. */
const WRONG_BY_HOURS = [2, -2, 30, -30];

export function crash(scene: Scene, host: Host): AtHost {
  return { begin: async () => host.kill(), end: async () => boot(scene, host) };
}

export function freeze(_: Scene, host: Host): AtHost {
  return { begin: () => host.freeze(), end: () => host.thaw() };
}

export function diskLoss(scene: Scene, host: Host): AtHost {
  const { ledger, disturbedMs } = scene;
  const begin = async (): Promise<void> => {
    const sinceMs = (disturbedMs.get(host.cluster) ?? monotonicMs()) - DELAYS_MS.replication;
    await host.loseDisk();
    ledger.mayLose((each) => each === host, sinceMs);
  };
  return { begin, end: async () => boot(scene, host) };
}

export function powerLoss(scene: Scene, host: Host): AtHost {
  const { fleet, services, verdicts } = scene;
  const machines = machinesOn(fleet, [host]);
  const begin = async (): Promise<void> => {
    verdicts.allow({ endpoints: ({ machine }) => machine.worker === host, requests: true })(DELAYS_MS.death);
    await Promise.all([fleet.powerOff(host), services.kill(host)]);
  };
  const end = async (): Promise<void> => {
    host.powerOn();
    fleet.machines.revive(machines);
    await Promise.all([boot(scene, host), services.has(host) ? services.start(host) : undefined]);
  };
  return { begin, end };
}

/** Answers need no disk: the host's machines stay listed, and only its own copy of its cluster's rows stands still. */
export function fullDisk(_: Scene, host: Host): AtHost {
  const isRecent = fromNowOn();
  const allowance: Allowance = {
    endpoints: ({ at, machine, changedMs }) =>
      at === host && machine.worker.cluster === host.cluster && isRecent(changedMs),
    revocations: (at, revokedMs) => at === host && isRecent(revokedMs),
  };
  return { allowance, begin: () => host.fillDisk(), end: () => host.freeDisk() };
}

/** The agent uses its cluster's time, so no answer may be wrong. */
export function wrongClock(_: Scene, host: Host, rng: Rng): AtHost {
  const hours = must(rng.pick(WRONG_BY_HOURS), "an error");
  return { allowance: {}, begin: async () => host.setClock({ hours }), end: async () => host.correctClock() };
}

/** A snapshot of a worker starts on another host. The members accept the later agent, so the original is away for them, and they for it. */
export function clone({ fleet, verdicts }: Scene, host: Host): AtHost {
  let copy: Host | undefined;
  const away = whileAway(host);
  const allowance: Allowance = {
    ...away,
    ageless: ({ at, kind, machine }) =>
      kind === "missing" && (machine.worker === host || (at === host && machine.worker.cluster === host.cluster)),
    isNoticedLate: true,
  };
  const end = async (): Promise<void> => {
    await copy?.cutPower();
    // The original restarts in order to take over, but only once the members have declared the copy dead.
    verdicts.allow(allowance)(DELAYS_MS.death + DELAYS_MS.recovery);
    await host.ready(1); // This returns at once if the original has not noticed the copy yet.
  };
  return { allowance, begin: () => (copy = fleet.clone(host)).launch(), end };
}

export function registrarDown({ fleet, services, claimed }: Scene, rng: Rng): Happening | undefined {
  const host = rng.pick(fleet.workers.filter((each) => !claimed.has(each) && services.has(each)));
  if (host === undefined) return undefined;
  claimed.add(host);
  const registrar = services.registrar(host);
  return {
    to: host.name,
    allowance: {
      ageless: ({ kind, machine }) => machine.worker === host && machine.app === SERVED_APP && kind === "missing",
    },
    begin: async () => registrar.kill(),
    end: () => registrar.launch(),
  };
}

async function boot(scene: Scene, host: Host): Promise<void> {
  await startBlank(scene, [host], async () => host.start());
}
