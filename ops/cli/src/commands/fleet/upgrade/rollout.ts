/** Carries out the plan of `patina fleet upgrade`: takes the checkpoints, and gives each agent its turn. */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, must } from "@patina/base";
import { UPLOAD_MS_MAX } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { mapLimited } from "@patina/operator";
import type { FleetHost } from "@patina/provisioning";
import { monotonicMs } from "@patina/system";
import { pc } from "../../../colours.ts";
import { note } from "../../../output.ts";
import { installStep } from "../debian-package.ts";
import { runOverSsh, type Step } from "../ssh.ts";
import { logStep, PACKAGE_STEP_MS, restartStep, serviceOf } from "./host-scripts.ts";
import {
  type Agent,
  type Direction,
  isBlocked,
  isSwitchedOff,
  type Leases,
  type Role,
  ROLES,
  type Turn,
  type UnitState,
  whyRelapsed,
  whyUnready,
  workFor,
} from "./plan.ts";
import { failedCheckpoint, lastHealthyAgent, unfinishedRestore } from "./refusals.ts";
import { type Cluster, CONNECTIONS_MAX, observeAgent, observeCluster, type Site } from "./survey.ts";

/** Each look at a starting unit is an SSH login. */
const LOOK_EVERY_MS = 2000;
/** An agent may exit once on purpose, for example when its disk works again. */
const EXITS_MAX = 3;
/** A checkpoint whose failure would be ignored must not hold up the way back for long. */
const OPTIONAL_CHECKPOINT_MS = 60_000;

export type CheckpointOutcome = { readonly cluster: string } & ({ readonly id: string } | { readonly error: string });

/** Returns why no checkpoint of the cluster is attempted, if so. `waived` lists the clusters that need none. */
export function whyNoCheckpoint(
  { cluster, members, fittest, lacksStore }: Cluster,
  waived: readonly string[] = [],
): string | undefined {
  if (waived.includes(cluster)) return "--without-checkpoint names it";
  if (members.some(isBlocked)) return "its agents cannot finish a restore";
  if (fittest === undefined) return "none of its agents is ready";
  return lacksStore ? "it has no checkpoint store" : undefined;
}

/** Only an upgrade throws if the checkpoint fails, because broken checkpoints may be the reason for going back. */
export async function takeCheckpoint(state: Cluster, direction: Direction): Promise<CheckpointOutcome> {
  const { cluster, fittest } = state;
  const timeoutMs = direction === "upgrade" ? UPLOAD_MS_MAX : OPTIONAL_CHECKPOINT_MS;
  note(`${cluster}: taking a checkpoint`);
  try {
    const { id } = await new PatinaClient(must(fittest, "a ready agent")).call(API.createCheckpoint, { timeoutMs });
    note(`${cluster}: took ${id}`);
    return { cluster, id };
  } catch (cause) {
    const { message } = asAppError(cause);
    if (direction === "upgrade") throw failedCheckpoint(state, asAppError(cause));
    note(`${pc.yellow("warning")} Going on, although the checkpoint of ${cluster} failed: ${message}`);
    return { cluster, error: message };
  }
}

/** A unit that was ready on the package, with systemd's count of its restarts at that time. */
export interface ReadyUnit {
  readonly listed: FleetHost;
  readonly cluster: string;
  readonly role: Role;
  readonly restarts: number;
}

interface TurnOptions {
  readonly waitMs: number;
  /** The clusters whose restore is no obstacle. */
  readonly repairing: readonly string[];
}

/**
 * Decides again from the present state, because much may have changed since the plan. Throws at the first failure, and
 * otherwise returns the units that have become ready.
 */
export async function takeTurn(
  site: Site,
  listed: FleetHost,
  { waitMs, repairing }: TurnOptions,
): Promise<ReadyUnit[]> {
  const agent = await observe(site, listed);
  const cluster = await observeCluster(site.fleet, listed.cluster);
  const work = workFor(agent, cluster, site.target);
  assertMayRestart({ agent, work }, cluster, repairing);
  if (work.installs) {
    await run(site, listed, { ...installStep(site.target.bytes, { replacesAny: true }), withinMs: PACKAGE_STEP_MS });
    // The installation can take minutes, in which the other agents may have failed.
    assertMayRestart({ agent, work }, await observeCluster(site.fleet, listed.cluster), repairing);
  }
  const ready: ReadyUnit[] = [];
  for (const role of ROLES) {
    const action = work[role];
    if (action === "none") continue;
    if (action !== "wait") await run(site, listed, restartStep(serviceOf(listed.cluster, role), action));
    if (isSwitchedOff(agent)) continue;
    const former = action === "restart" ? agent.leases : {};
    const { restarts } = await untilReady(site, { listed, role, cluster, former }, waitMs);
    ready.push({ listed, cluster: listed.cluster, role, restarts });
  }
  return ready;
}

/** Looks at the units again, and returns the first that has failed or is out of reach. A package may crash only late. */
export async function findRelapse(
  site: Site,
  units: readonly ReadyUnit[],
): Promise<{ listed: FleetHost; error: AppError } | undefined> {
  const hosts = [...new Set(units.map(({ listed }) => listed))];
  const observed = await mapLimited(hosts, async (listed) => observeAgent(site, listed), CONNECTIONS_MAX);
  for (const { listed, role, restarts } of units) {
    const agent = must(observed[hosts.indexOf(listed)], "the host's state");
    if (agent instanceof AppError) return { listed, error: agent };
    const problem = whyRelapsed(agent.host[role], restarts);
    if (problem === undefined) continue;
    const service = serviceOf(listed.cluster, role);
    await runOverSsh(listed, site.user, logStep(service));
    const message = `${listed.address}: ${service} ${problem} since it became ready`;
    return { listed, error: new AppError("upgrade-failed", message, { hint: "Its log is above." }) };
  }
  return undefined;
}

function assertMayRestart(turn: Turn, cluster: Cluster, repairing: readonly string[]): void {
  const refusal = unfinishedRestore([cluster], repairing) ?? lastHealthyAgent([turn], cluster);
  if (refusal !== undefined) throw refusal;
}

async function observe(site: Site, listed: FleetHost): Promise<Agent> {
  const agent = await observeAgent(site, listed);
  if (agent instanceof AppError) throw agent;
  return agent;
}

async function run({ user }: Site, listed: FleetHost, step: Step): Promise<void> {
  const failure = await runOverSsh(listed, user, step);
  if (failure === undefined) return;
  if (failure.code === "agent-unreachable") throw failure;
  throw new AppError("upgrade-failed", failure.message, { hint: "See the host's output above." });
}

interface Unit {
  readonly listed: FleetHost;
  readonly role: Role;
  readonly cluster: Cluster;
  readonly former: Leases;
}

async function untilReady(site: Site, { listed, role, cluster, former }: Unit, waitMs: number): Promise<UnitState> {
  const service = serviceOf(listed.cluster, role);
  const deadlineMs = monotonicMs() + waitMs;
  // systemd may reset its count at the restart, or carry it on.
  let fewestRestarts = Infinity;
  for (;;) {
    await delay(LOOK_EVERY_MS);
    const agent = await observe(site, listed);
    const hasPackage = agent.host.installed?.build === site.target.build;
    const cause = hasPackage ? whyUnready(agent, role, cluster, former) : "the host has another package installed";
    if (cause === undefined) {
      note(`${listed.address}: ${service} is ready`);
      return agent.host[role];
    }
    const { restarts } = agent.host[role];
    fewestRestarts = Math.min(fewestRestarts, restarts);
    const keepsExiting = restarts - fewestRestarts >= EXITS_MAX;
    if (!keepsExiting && monotonicMs() < deadlineMs) continue;
    await runOverSsh(listed, site.user, logStep(service));
    const problem = keepsExiting ? "keeps exiting" : `is not ready after ${waitMs / 1000} s: ${cause}`;
    throw new AppError("upgrade-failed", `${listed.address}: ${service} ${problem}`, {
      hint: `Its log is above.${keepsExiting ? "" : " If it only needs more time, raise --wait."}`,
    });
  }
}
