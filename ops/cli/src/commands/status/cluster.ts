/**
 * Gathers the state of one cluster for `patina status`. The command has already probed each agent's readiness. This
 * file adds the app count, the gossip membership and the state of the backup, and splits the result in two: `figures`
 * for the cluster's row in the table, and `facts` for the warnings below it.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { type ClusterFacts, routerHostsAmong, shellWord } from "@patina/health";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, isDenied, rankByFitness } from "@patina/operator";
import { hostId } from "@patina/security";
import { pendingRestoreAt } from "../../steps/pending-restore.ts";
import { WorkerHostIndex } from "../../steps/worker-host-index.ts";
import { agentFacts, type AgentState, ownCertificateWarning } from "./agents.ts";

const TIMEOUT_MS = 3000;
/** How many of a region's ready workers are compared, to choose the one that reports on the region. */
const COMPARED_MAX = 5;

/** One row of the status table, such as `iad  2 of 3  82  up to date`. These fields also appear in `-o json`. */
export interface ClusterFigures {
  readonly cluster: string;
  readonly agents: number;
  readonly ready: number;
  /** The number of apps in the region, or in the index for the global tier. Null if no agent responds. */
  readonly apps: number | null;
  /** The age of the newest checkpoint. Null if none is known. */
  readonly checkpoint_age_ms: number | null;
  /** How long changes have been waiting for a checkpoint. Null if no agent reports it. */
  readonly checkpoint_waiting_ms: number | null;
  /** Set if neither an agent nor the store could report whether a checkpoint exists. */
  readonly checkpoint_unknown?: true;
  /** Set if the cluster denies this user access to its state. */
  readonly refused?: true;

  /** The number of agents that cannot be reached from outside the fleet's network. They may still be running. */
  readonly unreached?: number;
  /** Set if no reachable agent knows whether the unreached agents are ready. */
  readonly ready_unknown?: true;
  /** Set for the global tier if the fleet is a single region that needs no routers. */
  readonly standalone?: true;
}

export interface ClusterStatus {
  readonly figures: ClusterFigures;
  readonly facts: ClusterFacts;
  /** The agents that responded, beginning with the fittest of the ready ones. */
  readonly up: readonly FleetAgent[];
}

/**
 * Builds a cluster's status from the probes of its agents. A probe has no `readiness` if its agent did not respond.
 *
 * `reportedDown` matters only through a tunnel. With a tunnel to `iad-1`, `probed` may hold just that agent, and
 * `reportedDown` says whether `iad-1` sees other agents as down. The caller then adds those agents to the result.
 */
export async function gatherClusterStatus(
  fleet: Fleet,
  cluster: string,
  probed: readonly AgentState[],
  reportedDown: "none" | "some" | "all" = "none",
): Promise<ClusterStatus> {
  const ready = probed.filter(({ readiness }) => readiness?.ready === true).map(({ fleetAgent }) => fleetAgent);
  const unready = probed.filter(({ readiness }) => readiness?.ready === false).map(({ fleetAgent }) => fleetAgent);
  const ranked = cluster === GLOBAL_CLUSTER ? [] : await rankByFitness(ready.slice(0, COMPARED_MAX));
  const up = [...ranked.map(({ agent }) => agent), ...ready.slice(ranked.length), ...unready];
  const agents = await describeExpectedAgents(cluster, probed, up);

  const noneResponded = up.length === 0 && agents.length > 0;
  const isAllDown = reportedDown === "all" || noneResponded;
  const isAnyDown = reportedDown !== "none" || up.length < agents.length;

  // Ask the responding agents for details. If an agent is down, also read the backup store, which may hold the reason.
  const [apps, backupAtAgents, memberFacts, storeResult, pendingRestore, localApps] = await Promise.all([
    countApps(cluster, up),
    fetchBackupState(up),
    membershipFacts(cluster, up, fleet.global),
    isAnyDown ? readStoreFacts(fleet, cluster, isAllDown) : undefined,
    up[0] === undefined ? undefined : pendingRestoreAt(up[0].api),
    fetchLocalApps(ready),
  ]);
  const { ageMs: checkpointAgeInStoreMs, isCheckpointUnknown, ...storeFacts } = storeResult ?? {};

  const figures: ClusterFigures = {
    cluster,
    agents: agents.length,
    ready: ready.length,
    apps,
    checkpoint_age_ms: checkpointAgeInStoreMs ?? backupAtAgents.backup?.ageMs ?? null,
    checkpoint_waiting_ms: backupAtAgents.backup?.waitingMs ?? null,
    ...(isCheckpointUnknown === true && { checkpoint_unknown: true }),
    ...(backupAtAgents.refusal !== undefined && { refused: true }),
  };
  const agentWarnings = agents.flatMap(({ reported = [] }) => reported.map(({ text }) => text));
  const facts = {
    cluster,
    agents,
    isAllAsked: true, // Says that `agents` is complete. The caller resets this if a tunnel hides some agents.
    ...backupAtAgents,
    ...memberFacts,
    ...storeFacts,
    localApps,
    pendingRestore,
    isSwitching: probed.some(({ readiness }) => readiness?.restore !== undefined),
    ownEnding: ownCertificateWarning(fleet, cluster, agentWarnings),
  };
  return { figures, facts, up };
}

/**
 * Describes the probed agents. Omits an unresponsive agent whose host an operator has removed, so that the agent does
 * not count as down.
 */
async function describeExpectedAgents(
  cluster: string,
  probed: readonly AgentState[],
  up: readonly FleetAgent[],
): Promise<ClusterFacts["agents"]> {
  // `hostIndex` lists a region's hosts, including removed hosts. The list can be long, so it is fetched only if a probe
  // has found a problem.
  const isHealthy = probed.every(({ readiness, refusal }) => readiness?.ready === true && refusal === undefined);
  const hostIndex =
    isHealthy || cluster === GLOBAL_CLUSTER ? new WorkerHostIndex() : await WorkerHostIndex.fetchFrom(up);
  return probed
    .filter(({ fleetAgent, readiness }) => readiness !== undefined || !hostIndex.isRemoved(fleetAgent.api))
    .map((state) => agentFacts(cluster, state, hostIndex));
}

interface StoreFacts extends Pick<ClusterFacts, "waiting" | "unstartedRestore" | "storeFailure"> {
  /** The age of the newest checkpoint in the store. */
  readonly ageMs?: number | undefined;
  /** Set if the store could not be read while all agents are down, so that nothing is known about the backup. */
  readonly isCheckpointUnknown?: boolean;
}

/**
 * Reads the newest checkpoint's age from the backup store, along with any reasons why agents are down. An agent that is
 * waiting for a usable checkpoint opens no port, so the agent writes its reason to the store instead.
 */
async function readStoreFacts(fleet: Fleet, cluster: string, isAllDown: boolean): Promise<StoreFacts> {
  // This package is loaded on demand, because a healthy fleet does not need it.
  const { readStoreStatus } = await import("@patina/restore");
  const storeStatus = await readStoreStatus(fleet, cluster, isAllDown).catch(asAppError);
  // An unreadable store matters only if no agent is left to report on the backup.
  if (storeStatus === undefined || storeStatus instanceof AppError)
    return isAllDown ? { isCheckpointUnknown: true, storeFailure: storeStatus?.message } : {};
  const { ageMs, waiting, unstarted } = storeStatus;
  return {
    ageMs,
    waiting,
    unstartedRestore: unstarted && { ...unstarted, at: new Date(unstarted.atMs).toISOString() },
  };
}

/**
 * Counts a cluster's apps. The global count comes from a router's metrics, because adding up the regions would count an
 * app in two regions twice.
 */
async function countApps(cluster: string, agents: readonly FleetAgent[]): Promise<number | null> {
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    if (cluster === GLOBAL_CLUSTER) {
      const found = /^patina_map_apps (\d+)$/m.exec(await client.text("/metrics").catch(() => ""))?.[1];
      if (found !== undefined) return Number(found);
      continue;
    }
    const answer = await client.call(API.listRegionApps, { query: { count: true } }).catch(() => undefined);
    if (answer !== undefined) return answer.count ?? answer.apps.length;
  }
  return null;
}

/** Returns the state of the backup from the first agent that reports it, or else the reason why access was denied. */
async function fetchBackupState(agents: readonly FleetAgent[]): Promise<Pick<ClusterFacts, "backup" | "refusal">> {
  let refusal: string | undefined;
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.call(API.listCheckpointNotes).catch(asAppError);
    if (answer instanceof AppError) {
      if (isDenied(answer)) refusal = answer.message;
      continue;
    }
    return { backup: { ageMs: answer.ageMs, waitingMs: answer.waitingMs } };
  }
  return { refusal };
}

/**
 * Reads the cluster's record of local apps from a ready agent, because any other may have an outdated record. The record
 * stays unknown if no such agent responds.
 */
async function fetchLocalApps(ready: readonly FleetAgent[]): Promise<ClusterFacts["localApps"]> {
  for (const { api } of ready.slice(0, COMPARED_MAX)) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    const localApps = await client.call(API.getLocalApps, { query: { changing: true } }).catch(() => undefined);
    if (localApps !== undefined) return localApps;
  }
  return undefined;
}

type Members = Answer<typeof API.listMembers>;
type Member = Members["self"];
type Facts = Pick<ClusterFacts, "revoked" | "unheard" | "cut" | "routerHosts">;

/**
 * Compares one agent's member list with the agents that responded to the command. An agent that responds although it is
 * listed as dead is either revoked or behind a network partition.
 *
 * Uses the first agent that responds. One view is enough, because in a partition every member loses contact with the
 * other side. `responders` has the agents that responded to the command.
 */
async function membershipFacts(
  cluster: string,
  responders: readonly FleetAgent[],
  routers: readonly FleetAgent[],
): Promise<Facts> {
  for (const agent of responders) {
    const client = new PatinaClient(agent.api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.call(API.listMembers).catch(() => undefined);
    if (answer === undefined) continue;
    const revokedMembers = await fetchRevokedMembers(cluster, client, answer);
    const validMembers = [answer.self, ...answer.members.filter((member) => !revokedMembers.includes(member))];
    // A responding agent counts as revoked only if no valid member has taken over its address.
    const revokedButRunning = responders.filter(
      ({ api }) => revokedMembers.some(hasUrl(api)) && !validMembers.some(hasUrl(api)),
    );
    const partitioned = runningButDeclaredDead(validMembers, responders);
    // The global cluster's members are the routers themselves, so only a region needs their URLs for comparison.
    const routerApis = cluster === GLOBAL_CLUSTER ? undefined : routers.map(({ api }) => api);
    return {
      revoked: revokedButRunning.map(({ name }) => name),
      unheard: await describeUnheardMembers(cluster, agent, answer),
      cut: partitioned.length === 0 ? undefined : { by: agent.name, names: partitioned },
      routerHosts: routerHostsAmong(memberApis(answer), routerApis),
    };
  }
  return {};
}

/**
 * Returns the API URL of each member that has not been removed. An unheard member's URL is unknown. It is listed as
 * undefined, so that `routerHostsAmong` can tell that it does not know every host.
 */
function memberApis({ self, members, unheard = [], evicted = [] }: Members): (string | undefined)[] {
  const currentMembers = [self, ...members].filter(({ nodeId }) => !evicted.includes(nodeId));
  return [...currentMembers.map(({ meta }) => meta.api), ...unheard.map(() => undefined)];
}

function hasUrl(api: string): (member: Member) => boolean {
  return ({ meta }) => meta.api === api;
}

/** Returns the dead members that are revoked. The list is empty if the user may not read revocations. */
async function fetchRevokedMembers(cluster: string, client: PatinaClient, { members }: Members): Promise<Member[]> {
  const dead = members.filter(({ state }) => state === "dead");
  if (dead.length === 0) return [];
  const answer = await client.call(API.listRevocations).catch(() => undefined);
  const ids = new Set(answer?.revocations.map(({ id }) => id));
  return dead.filter(({ nodeId }) => ids.has(hostId(cluster, nodeId)));
}

/**
 * Lists the unheard members, each with the command that removes it. Their addresses are unknown, so they may be missing
 * from the fleet's agents, but they still keep the cluster from purging tombstones.
 */
async function describeUnheardMembers(
  cluster: string,
  respondingAgent: FleetAgent,
  { unheard = [] }: Members,
): Promise<NonNullable<Facts["unheard"]>> {
  if (unheard.length === 0) return [];
  const where = cluster === GLOBAL_CLUSTER ? "--global" : `--region ${cluster}`;
  const hostIndex = await WorkerHostIndex.fetchFrom([respondingAgent]);
  return unheard.map(({ nodeId, worker }) => {
    const name = worker ?? nodeId.slice(0, 8);
    const removal = hostIndex.removalCommand(nodeId, cluster) ?? `patina workers remove ${shellWord(name)} ${where}`;
    return { name: hostIndex.label(name, nodeId), removal, traffic: hostIndex.trafficOf(nodeId) };
  });
}

/**
 * Names the responding agents that the member list shows as dead. An address that also has a member in another state is
 * skipped, because a new host may reuse a dead host's address.
 */
function runningButDeclaredDead(members: readonly Member[], responders: readonly FleetAgent[]): string[] {
  const deadApis = new Set(members.filter(({ state }) => state === "dead").map(({ meta }) => meta.api));
  const otherApis = new Set(members.filter(({ state }) => state !== "dead").map(({ meta }) => meta.api));
  return responders.filter(({ api }) => deadApis.has(api) && !otherApis.has(api)).map(({ name }) => name);
}
