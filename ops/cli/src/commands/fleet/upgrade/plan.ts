/**
 * Decides what `patina fleet upgrade` does to each agent, and in which order. Nothing is remembered between runs: what is
 * left to do follows from the package that each host has, and from the programs that its units are running. The same
 * rules therefore plan an upgrade, continue an interrupted one, and say when a restarted unit is ready.
 */
import { type AgentFacts, type FindingName, isAtLeast } from "@patina/health";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { PackageIdentity } from "../debian-package.ts";

/**
 * A process must have run this long to count as ready. That exposes a crash soon after the start, and outlasts the
 * ten-second lease of a registrar's predecessor.
 */
export const STEADY_MS = 12_000;

export interface UnitState {
  readonly isEnabled: boolean;
  /** `changing` includes the pause between a crash and the next start. */
  readonly activity: "active" | "changing" | "stopped";
  /** Undefined if no process is running. */
  readonly process: { readonly isOfInstalledPackage: boolean; readonly ageMs: number } | undefined;
  /** systemd's count of automatic restarts. */
  readonly restarts: number;
}

export interface HostState {
  /** Undefined if Patina was not installed from a Debian package. A half-installed package has no `build`. */
  readonly installed:
    | { readonly version: string; readonly architecture: string; readonly build: string | undefined }
    | undefined;
  /** Whether `apt-mark hold` forbids replacing the package. */
  readonly isHeld: boolean;
  readonly agent: UnitState;
  readonly registrar: UnitState;
}

/** Any agent of a cluster, as its API describes it. */
export interface Member {
  readonly name: string;
  /** Undefined if the agent does not respond. */
  readonly readiness:
    | {
        readonly ready: boolean;
        readonly reasons?: readonly string[] | undefined;
        readonly unconfirmed?: true | undefined;
        readonly version?: string | undefined;
        readonly findings?: AgentFacts["reported"] | undefined;
      }
    | undefined;
}

/** An agent on a host that the command can change. */
export interface Agent extends Member {
  readonly cluster: string;
  readonly address: string;
  readonly host: HostState;
  readonly leases: Leases;
}

/** The state of each lease of a host's registrar, by its source of services. */
export type Leases = Readonly<Record<string, "running" | "silent">>;

export interface ClusterState {
  readonly cluster: string;
  /** All agents that are expected to run, including those that the command skips. */
  readonly members: readonly Member[];
  readonly isRestoring: boolean;
}

export const ROLES = ["agent", "registrar"] as const;
export type Role = (typeof ROLES)[number];

/** `wait` is for a unit that already runs the package, but is not ready. */
export type Action = "none" | "wait" | "start" | "restart";

export interface Work extends Readonly<Record<Role, Action>> {
  readonly installs: boolean;
}

export interface Turn {
  readonly agent: Agent;
  readonly work: Work;
}

/** `replace` installs another build of the version that the hosts already have. */
export type Direction = "upgrade" | "downgrade" | "replace";

export function versionsOf({ host, readiness }: Agent): string[] {
  return [host.installed?.version, readiness?.version].filter((it) => it !== undefined);
}

export function directionOf(agents: readonly Agent[], { version }: PackageIdentity): Direction {
  const present = agents.flatMap(versionsOf);
  if (present.some((it) => !isAtLeast(version, it))) return "downgrade";
  return present.every((it) => isAtLeast(it, version)) ? "replace" : "upgrade";
}

export function isReady({ readiness }: Member): boolean {
  return readiness?.ready === true;
}

export function reports({ readiness }: Member, finding: FindingName): boolean {
  return readiness?.findings?.some(({ name }) => name === finding) === true;
}

/** Such an agent serves the generation before the restore, so it cannot gossip with one that has switched. */
export function isBlocked(member: Member): boolean {
  return reports(member, "blocked-restore");
}

export function peersOf({ name }: Member, { members }: ClusterState): Member[] {
  return members.filter((it) => it.name !== name);
}

/** An active unit whose API does not respond may only be out of this workstation's reach. */
export function mayBeServing(agent: Agent): boolean {
  return agent.readiness?.ready ?? agent.host.agent.activity === "active";
}

/**
 * Says why a unit does not count as ready on the installed package. Returns undefined if it does. `former` are the leases
 * from before the registrar's restart, if they are known.
 */
export function whyUnready(agent: Agent, role: Role, cluster: ClusterState, former: Leases = {}): string | undefined {
  const { process } = agent.host[role];
  if (process === undefined) return "it is not running";
  if (!process.isOfInstalledPackage) return "it does not run the installed package";
  const cause = role === "agent" ? whyAgentUnready(agent, cluster) : whyRegistrarUnready(agent, former);
  return cause ?? (process.ageMs < STEADY_MS ? `it has run for less than ${STEADY_MS / 1000} s` : undefined);
}

function whyAgentUnready(agent: Agent, cluster: ClusterState): string | undefined {
  const { readiness } = agent;
  if (readiness === undefined) return "its API does not respond to this workstation";
  if (!readiness.ready) return readiness.reasons?.join("; ") ?? "it reports that it is not ready";
  // An agent that cannot gossip with its peers eventually takes itself for the only one, and reports that it is ready.
  const isAlone = readiness.unconfirmed === true && peersOf(agent, cluster).some((it) => isReady(it) && !isBlocked(it));
  return isAlone ? "it has not reached any other agent of its cluster" : undefined;
}

/**
 * A lease that had expired before the restart says nothing about the package. Without that knowledge, one running lease is
 * enough, because the others may belong to sources that the registrar no longer uses.
 */
function whyRegistrarUnready({ leases }: Agent, former: Leases): string | undefined {
  const expired = Object.keys(leases).filter((source) => leases[source] === "silent");
  if (Object.keys(former).length === 0)
    return expired.length > 0 && !Object.values(leases).includes("running") ? "it renews no lease" : undefined;
  const lost = expired.filter((source) => former[source] === "running");
  return lost.length > 0 ? `it no longer renews its lease for ${lost.join(" and ")}` : undefined;
}

/** Says how a unit has failed since it was ready, with `restarts` as its count. An operator may switch it off meanwhile. */
export function whyRelapsed(unit: UnitState, restarts: number): string | undefined {
  if (unit.activity === "stopped") return unit.isEnabled ? "has stopped" : undefined;
  return unit.restarts > restarts || unit.process === undefined ? "has exited" : undefined;
}

/**
 * Picks the units to look at again between two turns, from those that have become ready, oldest first. A late crash shows
 * first on those that have run longest, and looking at all would cost each turn a login to every host.
 */
export function sentinelsOf<Unit extends { readonly role: Role; readonly cluster: string }>(
  ready: readonly Unit[],
): Unit[] {
  const oldest = (like: Unit): Unit | undefined =>
    ready.find(({ role, cluster }) => role === like.role && cluster === like.cluster);
  return ready.filter((unit, at) => oldest(unit) === unit || at >= ready.length - ROLES.length);
}

export function workFor(agent: Agent, cluster: ClusterState, { build }: PackageIdentity): Work {
  const installs = agent.host.installed?.build !== build;
  const actionFor = (role: Role, mayStart: boolean): Action => {
    const { activity, isEnabled, process } = agent.host[role];
    if (activity === "stopped") return isEnabled && mayStart ? "start" : "none";
    if (installs || process?.isOfInstalledPackage !== true) return "restart";
    // A registrar cannot become ready without its agent.
    return mayStart && whyUnready(agent, role, cluster) !== undefined ? "wait" : "none";
  };
  return { installs, agent: actionFor("agent", true), registrar: actionFor("registrar", !isSwitchedOff(agent)) };
}

export function isSwitchedOff({ host: { agent } }: Agent): boolean {
  return !agent.isEnabled && agent.activity === "stopped";
}

/**
 * Returns the turns that are left, with the routers' first. Within a cluster, failed agents come first, because they have
 * nothing to lose, and the others may need them. The agent at which an earlier run stopped is next, so that a faulty
 * package never reaches a second one.
 */
export function turnsFor(agents: readonly Agent[], clusters: readonly ClusterState[], target: PackageIdentity): Turn[] {
  const routersFirst = clusters.toSorted(
    (a, b) => Number(b.cluster === GLOBAL_CLUSTER) - Number(a.cluster === GLOBAL_CLUSTER),
  );
  return routersFirst.flatMap((cluster) =>
    agents
      .filter((agent) => agent.cluster === cluster.cluster)
      .map((agent) => ({ agent, work: workFor(agent, cluster, target) }))
      .filter(({ work }) => work.installs || work.agent !== "none" || work.registrar !== "none")
      .sort((a, b) => rankOf(a) - rankOf(b)),
  );
}

const RANK = { failed: 0, unfinished: 1, healthy: 2, switchedOff: 3 } as const;

function rankOf({ agent, work }: Turn): number {
  if (isSwitchedOff(agent)) return RANK.switchedOff;
  if (!mayBeServing(agent)) return RANK.failed;
  return isReady(agent) && work.agent === "restart" ? RANK.healthy : RANK.unfinished;
}

/** Describes the turns, one on each line. Of two agents on a host, only the first installs the package. */
export function turnLines(turns: readonly Turn[], clusters: readonly ClusterState[]): string[] {
  return turns.map(({ agent, work }, at) => {
    const isFirstOnHost = turns.findIndex((it) => it.agent.address === agent.address) === at;
    const noun = agent.cluster === GLOBAL_CLUSTER ? "router" : "agent";
    const verb = (action: Action, object: string): string[] =>
      action === "none" ? [] : [`${action === "wait" ? "wait for" : action} the ${object}`];
    const steps = [
      ...(work.installs && isFirstOnHost ? ["install the package"] : []),
      ...(isSwitchedOff(agent) ? [`leave the disabled ${noun} stopped`] : verb(work.agent, noun)),
      ...verb(work.registrar, "registrar"),
    ];
    const isOnlyAgent = clusters.some((it) => it.cluster === agent.cluster && peersOf(agent, it).length === 0);
    const outage = isOnlyAgent && work.agent === "restart" ? ` (${agent.cluster} has no other agent meanwhile)` : "";
    return `${agent.name} of ${agent.cluster}: ${steps.join(", ")}${outage}`;
  });
}
