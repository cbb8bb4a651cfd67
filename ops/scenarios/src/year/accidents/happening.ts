/** What all accidents share: how one chooses its host, and the wrong answers that the guide expects around a silent one. */
import type { Rng } from "@patina/base";
import { monotonicMs } from "@patina/system";
import type { Host, Machine } from "@patina/testkit";
import type { Fault } from "../../runner/plan.ts";
import type { Allowance } from "../checks/verdicts.ts";
import { DELAYS_MS } from "../delays.ts";
import { BYSTANDERS_REGION, disturb, GLOBAL, machinesOn, type Scene } from "../world.ts";

export interface Happening extends Required<Fault> {
  readonly allowance: Allowance;
  /** Machines that cannot pass from its beginning to its end. */
  readonly out?: readonly Machine[];
  /** What follows its beginning, before any days pass. */
  readonly settle?: () => Promise<void>;
  /** Is added to the allowance if days pass meanwhile. */
  readonly duringDays?: Allowance;
  /** Holds from its end until the recovery, if days have passed meanwhile. */
  readonly afterDays?: Allowance;
}

/** Undefined if the accident finds nothing to hit. */
export type Prepare = (scene: Scene, rng: Rng) => Happening | undefined;

/** Without an allowance, the host counts as away, and its machines as out. */
export type AtHost = Pick<Happening, "begin" | "end"> & Partial<Pick<Happening, "allowance" | "out" | "settle">>;

/** Hits a running host that nothing else controls. The last router is left to `routers-down`. */
export function atHost(prepare: (scene: Scene, host: Host, rng: Rng) => AtHost, only?: "workers"): Prepare {
  return (scene, rng) => {
    const { fleet, claimed } = scene;
    const sparesRouters = only === "workers" || fleet.hosts(GLOBAL).some((router) => claimed.has(router));
    const spared = [BYSTANDERS_REGION, ...(sparesRouters ? [GLOBAL] : [])];
    const host = rng.pick(
      fleet.hosts().filter((it) => !claimed.has(it) && it.isWanted && !spared.includes(it.cluster)),
    );
    if (host === undefined) return undefined;
    claimed.add(host);
    const { begin, ...rest } = prepare(scene, host, rng);
    const away = rest.allowance === undefined ? { out: machinesOn(fleet, [host]) } : {};
    const beginAndNote = async (): Promise<void> => {
      const beginning = begin(); // A lost disk asks for earlier disturbances.
      disturb(scene, host.cluster);
      await beginning;
    };
    return { to: host.name, allowance: whileAway(host), ...away, ...rest, begin: beginAndNote };
  };
}

/** The machines of a silent worker leave the lists, and its agent lacks what has changed meanwhile until it has caught up. */
export function whileAway(host: Host): Allowance {
  const isRecent = fromNowOn();
  return {
    ageless: ({ kind, machine }) => machine.worker === host && kind === "missing",
    endpoints: ({ at, changedMs }) => at === host && isRecent(changedMs),
    revocations: (at, revokedMs) => at === host && isRecent(revokedMs),
  };
}

/** Tells whether a change may not have spread before a fault that begins now. */
export function fromNowOn(): (changedMs: number) => boolean {
  const beganMs = monotonicMs();
  return (changedMs) => changedMs > beganMs - DELAYS_MS.change;
}
