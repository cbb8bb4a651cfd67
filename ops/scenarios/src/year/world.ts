/** The parts of a running year that its operations and accidents share. */
import { readFileSync } from "node:fs";
import { EXIT } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { type CommandResult, expectThat, type Fleet, type Host, type Machine, seconds, until } from "@patina/testkit";
import type { Credentials } from "./checks/credentials.ts";
import type { HurtApps } from "./checks/hurt-apps.ts";
import type { Ledger } from "./checks/ledger.ts";
import type { Proxy } from "./checks/proxy.ts";
import type { Allowance, Verdicts, WrongEndpoint } from "./checks/verdicts.ts";
import { DELAYS_MS, WITHIN_MS } from "./delays.ts";
import type { Accident } from "./plan.ts";
import type { Services } from "./services.ts";

/** The regions that operations and accidents hit, the nearest to the routers and the proxy first. */
export const REGIONS = ["iad", "fra"] as const;
export const GLOBAL = "global";
/** Its only worker runs the bystander, and no accident hits it. */
export const BYSTANDERS_REGION = "ord";
export const LARGE_APP = "large";
/** Runs beside the bystander, and visits another region while a router is behind. */
export const ROAMING_APP = "roaming";

const FAR = { region: "fra", roundTripMs: 100 };

export interface World {
  readonly fleet: Fleet;
  /** Undefined if the checkpoints are in a directory. */
  readonly store: Fleet["store"] | undefined;
  readonly services: Services;
  /** Undefined without HAProxy. */
  readonly proxy: Proxy | undefined;
  readonly verdicts: Verdicts;
  readonly ledger: Ledger;
  readonly credentials: Credentials;
  readonly hurtApps: HurtApps;
  readonly say: (line: string) => void;
}

/** The world during one episode. */
export interface Scene extends World {
  /** Hosts whose processes the operation or an accident controls. No other accident stops or starts them. */
  readonly claimed: Set<Host>;
  /**
   * Hosts without last known machines of other regions: their data directory is new, or they were killed before they had saved a
   * contact with a router since the skipped days.
   */
  readonly blank: Set<Host>;
  /** By cluster, since when writes may not have reached it whole. */
  readonly disturbedMs: Map<string, number>;
  readonly accidents: readonly Accident[];
  /** Resolves when the episode's accidents have ended. */
  readonly calm: () => Promise<unknown>;
}

/** The workers of `REGIONS`. */
export function workersOf(fleet: Fleet): Host[] {
  return fleet.workers.filter(({ cluster }) => cluster !== BYSTANDERS_REGION);
}

export function bystandersWorker(fleet: Fleet): Host {
  return fleet.host(`${BYSTANDERS_REGION}-1`);
}

export function machinesOn(fleet: Fleet, hosts: readonly Host[]): Machine[] {
  return fleet.machines.running().filter(({ worker }) => hosts.includes(worker));
}

/** Puts the far region behind its round trip. Call it again for each new host. */
export async function keepDistance(fleet: Fleet): Promise<void> {
  await fleet.delay(fleet.hosts(FAR.region), FAR.roundTripMs);
}

export function disturb({ disturbedMs }: Scene, what: string): void {
  if (!disturbedMs.has(what)) disturbedMs.set(what, monotonicMs());
}

/**
 * Starts the agents of blank hosts. They lack the other regions until a router has first answered, and say so where an interface can. That
 * takes longer if their first questions go to a router that is away, or they have to learn the successors of their configured routers.
 */
export async function startBlank(scene: Scene, hosts: readonly Host[], start: () => Promise<unknown>): Promise<void> {
  const { fleet, blank, claimed, verdicts } = scene;
  for (const host of hosts) blank.add(host);
  const routers = (): Host[] => fleet.hosts(GLOBAL);
  const lackOtherRegions = (isCause: (wrong: WrongEndpoint) => boolean): Allowance => ({
    endpoints: (wrong) => {
      const { at, kind, machine } = wrong;
      return kind === "missing" && hosts.includes(at) && machine.worker.cluster !== at.cluster && isCause(wrong);
    },
  });
  const isRouterAway = (): boolean => routers().some((router) => claimed.has(router));
  const isWaiting = ({ isAdmitted, through }: WrongEndpoint): boolean =>
    isAdmitted || through.startsWith("dns") || isRouterAway();
  const namesNoRouter = ({ at }: WrongEndpoint): boolean =>
    at.cluster !== GLOBAL && !routers().some(({ api }) => readFileSync(at.config, "utf8").includes(api));
  const endAway = verdicts.allow(lackOtherRegions(isWaiting));
  const endLearning = verdicts.allow(lackOtherRegions(namesNoRouter));
  await start();
  endAway(DELAYS_MS.change);
  endLearning(DELAYS_MS.recovery);
}

export function whereIs(cluster: string): string[] {
  return cluster === GLOBAL ? ["--global"] : ["--region", cluster];
}

/** Runs `patina` until it succeeds, as an operator does while an accident is in the way. Returns what it has printed. */
export async function patina({ fleet, say }: World, ...args: readonly string[]): Promise<string> {
  const line = `patina ${args.join(" ")}`;
  let result: CommandResult | undefined;
  const hasSucceeded = async (): Promise<boolean> => {
    const isFirst = result === undefined;
    result = args[0] === "fleet" ? await fleet.provision(...args.slice(1)) : await fleet.patina(...args);
    expectThat(result.status !== EXIT.internal && result.status !== EXIT.usage, `${line}: ${result.stderr}`);
    const reason = (result.stderr.trim() || result.stdout.trim()).split("\n").at(-1);
    if (isFirst && result.status !== 0) say(`repeats ${line} (exit status ${result.status}): ${reason}`);
    return result.status === 0;
  };
  const tookMs = await until(() => `${line}: ${result?.stderr}${result?.stdout}`, hasSucceeded, WITHIN_MS);
  say(`  patina ${args.slice(0, 2).join(" ")}: ${seconds(tookMs)}`);
  return result?.stdout ?? "";
}
