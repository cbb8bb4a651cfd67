/**
 * Finds out what `patina fleet upgrade` needs to know about a fleet, without changing it. Each host says over SSH what it
 * has installed and is running, and each agent says through its API whether it is ready.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { WORKER_SOURCES } from "@patina/endpoints";
import { agentsOfCluster, type Fleet, GLOBAL_CLUSTER, mapLimited, rememberClusterOfUrl } from "@patina/operator";
import { apiOf, type FleetHost } from "@patina/provisioning";
import { findCluster } from "../../../contexts/discover-cluster.ts";
import { note } from "../../../output.ts";
import { WorkerHostIndex } from "../../../steps/worker-host-index.ts";
import { probeAgentState } from "../../status/agents.ts";
import { gatherClusterStatus } from "../../status/cluster.ts";
import type { DebianPackage } from "../debian-package.ts";
import { readOverSsh } from "../ssh.ts";
import { hostStateIn, inspectStep, rejectionsIn, trialStep, warningsIn } from "./host-scripts.ts";
import { type Agent, type ClusterState, isBlocked, isReady, type Member, reports, type Turn } from "./plan.ts";
import type { Rejection } from "./refusals.ts";

const TIMEOUT_MS = 3000;
/** By default, a jump host's sshd begins to drop connections when ten are logging in. */
export const CONNECTIONS_MAX = 8;

/** What all steps of one run share. */
export interface Site {
  readonly fleet: Fleet;
  readonly hosts: readonly FleetHost[];
  /** The addresses of the hosts that the operator wants skipped. */
  readonly excluded: ReadonlySet<string>;
  readonly user: string;
  readonly target: DebianPackage;
}

export interface Cluster extends ClusterState {
  readonly members: readonly (Member & { readonly api: string | undefined })[];
  /** The listed hosts that an operator has removed from the cluster. */
  readonly removed: readonly string[];
  /** The URL of the ready agent that is fittest to take a checkpoint. */
  readonly fittest: string | undefined;
  readonly lacksStore: boolean;
}

export interface Skipped {
  readonly cluster: string;
  readonly name: string;
  readonly reason: string;
  /** Whether the agent is known to run the package's version, or was removed. */
  readonly needsNothing: boolean;
}

export interface Survey {
  readonly clusters: readonly Cluster[];
  readonly agents: readonly Agent[];
  readonly skipped: readonly Skipped[];
}

/** Throws if the cluster refuses the operator's credential, because a restore could then go unnoticed. */
export async function observeCluster(fleet: Fleet, cluster: string): Promise<Cluster> {
  const listed = await mapLimited(agentsOfCluster(fleet, cluster), probeAgentState);
  const responding = listed.filter(({ readiness }) => readiness !== undefined).map(({ fleetAgent }) => fleetAgent);
  const apis = responding.map(({ api }) => api);
  const found = await findCluster(cluster, apis, undefined);
  const isUnlisted = (name: string, api?: string): boolean =>
    !listed.some(({ fleetAgent }) => fleetAgent.api === api || fleetAgent.name === name);
  const unlisted = [...found.up, ...found.down].filter(({ name, api }) => isUnlisted(name, api));
  for (const { api } of unlisted) rememberClusterOfUrl(api, cluster);
  const probed = [...listed, ...(await mapLimited(unlisted, probeAgentState))];

  const { facts, up } = await gatherClusterStatus(fleet, cluster, probed);
  const refusal = facts.refusal ?? listed.find((it) => it.refusal !== undefined)?.refusal;
  if (refusal !== undefined)
    throw new AppError("credential-refused", `${cluster} refuses this workstation: ${refusal}`, {
      hint: "`patina fleet renew` renews the operator's certificate in the fleet directory.",
    });
  const hasRemovals = cluster !== GLOBAL_CLUSTER && responding.length < listed.length;
  const index = hasRemovals ? await WorkerHostIndex.fetchFrom(responding) : new WorkerHostIndex();
  const removed = listed.filter(({ readiness, fleetAgent }) => !readiness && index.isRemoved(fleetAgent.api));
  const unheard = [...(found.unheard?.values() ?? [])].filter((name) => isUnlisted(name));
  const members = [
    ...probed.filter((it) => !removed.includes(it)).map(({ fleetAgent, readiness }) => ({ ...fleetAgent, readiness })),
    ...unheard.map((name) => ({ name, api: undefined, readiness: undefined })),
  ];
  const isRestoring =
    members.some((it) => isBlocked(it) || reports(it, "unsaved-rows")) ||
    facts.isSwitching === true ||
    (facts.pendingRestore ?? facts.unstartedRestore) !== undefined ||
    (await mapLimited(members, isSavingRows)).includes(true);
  return {
    cluster,
    members,
    isRestoring,
    removed: removed.map(({ agent }) => agent),
    fittest: up.find(({ api }) => members.some((it) => it.api === api && isReady(it)))?.api,
    lacksStore: found.respondingApi !== undefined && found.store === undefined,
  };
}

/** An agent that is saving a restore's reverted rows has the same finding as one that has saved them. */
async function isSavingRows(member: Cluster["members"][number]): Promise<boolean> {
  if (member.api === undefined || !reports(member, "rolled-back-rows")) return false;
  const client = new PatinaClient(member.api, { timeoutMs: TIMEOUT_MS });
  const { unsaved = [] } = (await client.callIfRouteExists(API.listUnsavedRows)) ?? {};
  return unsaved.length > 0;
}

/** The host is asked first, so that the readiness cannot be that of a process which has been replaced since. */
export async function observeAgent({ user }: Site, listed: FleetHost): Promise<Agent | AppError> {
  const { cluster, name, address } = listed;
  const output = await readOverSsh(listed, user, inspectStep(cluster));
  if (output instanceof AppError) return output;
  const client = new PatinaClient(apiOf(listed), { timeoutMs: TIMEOUT_MS });
  const readiness = await client.readiness().catch(() => undefined);
  const worker =
    cluster === GLOBAL_CLUSTER || readiness === undefined
      ? undefined
      : await client.call(API.getWorker, { path: { name } }).catch(() => undefined);
  const leases = Object.entries(worker?.registrars ?? {}).filter(([source]) => WORKER_SOURCES.includes(source));
  return { cluster, name, address, host: hostStateIn(output), readiness, leases: Object.fromEntries(leases) };
}

/** Throws if a host accepts the connection, but cannot be inspected, as when sudo asks for a password. */
export async function surveyFleet(site: Site): Promise<Survey> {
  const { fleet, hosts, excluded, target } = site;
  const observe = async (host: FleetHost): Promise<Agent | AppError | string> =>
    excluded.has(host.address) ? "--skip names its host" : observeAgent(site, host);
  const observed = await mapLimited(hosts, observe, CONNECTIONS_MAX);
  const failure = observed.find((it) => it instanceof AppError && it.code !== "agent-unreachable");
  if (failure instanceof AppError) throw failure;
  const names = [...new Set(hosts.map(({ cluster }) => cluster))];
  const clusters = await mapLimited(names, async (cluster) => observeCluster(fleet, cluster));

  const agents: Agent[] = [];
  const skipped: Skipped[] = [];
  for (const { cluster, members, removed } of clusters) {
    for (const name of removed) skipped.push({ cluster, name, reason: "it was removed", needsNothing: true });
    for (const { name, readiness } of members) {
      const agent = observed[hosts.findIndex((it) => it.cluster === cluster && it.name === name)];
      const usable = usableAgent(agent, target);
      if (typeof usable !== "string") agents.push(usable);
      else skipped.push({ cluster, name, reason: usable, needsNothing: readiness?.version === target.version });
    }
  }
  return { clusters, agents, skipped };
}

/** Returns the agent, or the reason to skip it. */
function usableAgent(
  agent: Agent | AppError | string | undefined,
  { architecture, build }: DebianPackage,
): Agent | string {
  if (typeof agent === "string") return agent;
  if (agent === undefined) return "the fleet directory does not list it, as with any host that has enrolled itself";
  if (agent instanceof AppError) return agent.message;
  const { installed, isHeld } = agent.host;
  if (installed === undefined) return "its host does not run Patina's Debian package under systemd";
  if (isHeld && installed.build !== build)
    return "its host holds the package, until you run `apt-mark unhold patina` there";
  return installed.architecture === architecture ? agent : `its host needs the package for ${installed.architecture}`;
}

/** What the package's own programs say about the hosts' settings. */
interface Verdict {
  readonly rejections: readonly Rejection[];
  /** Each begins with the host's address. */
  readonly warnings: readonly string[];
}

/** Tries the package on each host that has a turn. Throws if a host fails or is lost. */
export async function tryPackage({ user, target }: Site, turns: readonly Turn[]): Promise<Verdict> {
  const addresses = [...new Set(turns.map(({ agent }) => agent.address))];
  const tryOn = async (address: string): Promise<Verdict> => {
    const own = turns.filter(({ agent }) => agent.address === address);
    const clusters = own.map(({ agent }) => agent.cluster);
    const step = trialStep(clusters, target, !own.some(({ work }) => work.installs));
    note(`${address}: ${step.what}`);
    const output = await readOverSsh({ address }, user, step);
    if (output instanceof AppError) throw output;
    return {
      rejections: rejectionsIn(output).map((text) => ({ address, text })),
      warnings: warningsIn(output).map((text) => `${address}: ${text}`),
    };
  };
  const verdicts = await mapLimited(addresses, tryOn, CONNECTIONS_MAX);
  return { rejections: verdicts.flatMap((it) => it.rejections), warnings: verdicts.flatMap((it) => it.warnings) };
}
