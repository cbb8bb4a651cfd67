/**
 * Gathers the state of one cluster for `patina status`: its agents, apps, membership and backups. Most of it comes from
 * the reachable agents, and the checkpoint store is read only if some agents are down. The result has the figures for
 * the status table, and the facts from which findings are derived.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import type { ClusterFacts } from "@patina/health";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, isDenied } from "@patina/operator";
import { systemNow } from "@patina/system";
import { WorkerHostIndex } from "./worker-host-index.js";
import { pendingRestoreAt } from "./pending-restore.js";
import { agentFacts, type AgentState } from "./status-agents.js";
import { ownCertificateWarning } from "./status-expiry.js";
import { membershipFacts } from "./status-members.js";

const TIMEOUT_MS = 3000;

/** One row of the status table. These fields also appear in `-o json`. */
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
  /** The agents that responded, with the ready ones first. */
  readonly up: readonly FleetAgent[];
}

/**
 * Builds a cluster's status from the probes of its agents. If some agents could not be probed, `down` says whether some
 * or all agents are reported to be down.
 */
export async function gatherClusterStatus(
  fleet: Fleet,
  cluster: string,
  probed: readonly AgentState[],
  down?: "some" | "all",
): Promise<ClusterStatus> {
  const agentsWithReadiness = (ready: boolean): FleetAgent[] =>
    probed.flatMap(({ of: fleetAgent, readiness }) => (readiness?.ready === ready ? fleetAgent : []));
  const up = [...agentsWithReadiness(true), ...agentsWithReadiness(false)];
  // The list of a large region's workers is long, so a healthy region is not asked for it.
  const isHealthy = probed.every(({ readiness, refusal }) => readiness?.ready === true && refusal === undefined);
  const hostIndex = isHealthy || cluster === GLOBAL_CLUSTER ? new WorkerHostIndex() : await WorkerHostIndex.at(up);
  // A host that an operator has removed is not expected to respond, so it is not counted as down.
  const states = probed.filter(
    ({ of: fleetAgent, readiness }) => readiness !== undefined || !hostIndex.isRemoved(fleetAgent.api),
  );
  const agents = states.map((state) => agentFacts(cluster, state, hostIndex));
  const isAllDown = down === "all" || (up.length === 0 && states.length > 0);
  const [apps, backupFacts, memberFacts, storeFacts, pendingRestore] = await Promise.all([
    appsIn(cluster, up),
    backupAt(up),
    membershipFacts(cluster, up, fleet.global),
    down !== undefined || up.length < states.length ? askStore(fleet, cluster, isAllDown) : undefined,
    up[0] && pendingRestoreAt(up[0].api),
  ]);
  const { ageMs: storedAgeMs, isUnread, ...stored } = storeFacts ?? {};
  const reportedTexts = agents.flatMap(({ reported = [] }) => reported.map(({ text }) => text));
  const figures: ClusterFigures = {
    cluster,
    agents: states.length,
    ready: agentsWithReadiness(true).length,
    apps,
    checkpoint_age_ms: storedAgeMs ?? backupFacts.backup?.ageMs ?? null,
    checkpoint_waiting_ms: backupFacts.backup?.waitingMs ?? null,
    ...(isUnread === true && { checkpoint_unknown: true }),
    ...(backupFacts.refusal !== undefined && { refused: true }),
  };
  // `isAllAsked` says that this command has probed every agent itself, so that `agents` is complete.
  const facts = { cluster, agents, isAllAsked: true, ...backupFacts, ...memberFacts, ...stored, pendingRestore };
  return { figures, facts: { ...facts, ownEnding: ownCertificateWarning(fleet, cluster, reportedTexts) }, up };
}

interface StoreFacts extends Pick<ClusterFacts, "waiting" | "unstartedRestore" | "storeFailure"> {
  /** The age of the newest checkpoint in the store. */
  readonly ageMs?: number | undefined;
  /** Set if the store could not be read while all agents are down, so that nothing is known about the backup. */
  readonly isUnread?: boolean;
}

/**
 * Reads from the store why agents may be down. An agent that is waiting for a usable checkpoint opens no port, so it
 * writes its reason to the store instead.
 */
async function askStore(fleet: Fleet, cluster: string, isAllDown: boolean): Promise<StoreFacts> {
  // This package is loaded on demand, because a healthy fleet does not need it.
  const { readStoreStatus } = await import("@patina/restore");
  const storeStatus = await readStoreStatus(fleet, cluster, isAllDown).catch(asAppError);
  // An unreadable store matters only if no agent is left to report on the backup.
  if (storeStatus === undefined || storeStatus instanceof AppError)
    return isAllDown ? { isUnread: true, storeFailure: storeStatus?.message } : {};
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
async function appsIn(cluster: string, agents: readonly FleetAgent[]): Promise<number | null> {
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
async function backupAt(agents: readonly FleetAgent[]): Promise<Pick<ClusterFacts, "backup" | "refusal">> {
  let refusal: string | undefined;
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.call(API.listCheckpointNotes).catch(asAppError);
    if (answer instanceof AppError) {
      if (isDenied(answer)) refusal = answer.message;
      continue;
    }
    // A `verified` note records a test restore rather than a new checkpoint.
    const taken = answer.notes.filter(({ level }) => level !== "verified").map(({ atMs }) => atMs);
    const ageMs = taken.length === 0 ? null : Math.max(0, systemNow().wallMs - Math.max(...taken));
    return { backup: { ageMs, waitingMs: answer.waitingMs } };
  }
  return { refusal };
}
