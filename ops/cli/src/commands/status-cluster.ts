/** Gathers the facts about one cluster for `patina status`, from the agents that this host reaches and from the store. */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import type { ClusterFacts } from "@patina/health";
import { type Fleet, type FleetAgent, GLOBAL_CLUSTER, isDenied } from "@patina/operator";
import { systemNow } from "@patina/system";
import { Namesakes } from "./namesakes.js";
import { pendingRestoreAt } from "./pending-restore.js";
import { agentFacts, type AgentState } from "./status-agents.js";
import { ownEnding } from "./status-endings.js";
import { membershipFacts } from "./status-members.js";

const TIMEOUT_MS = 3000;

/** A row of the table, and the fields of `-o json` beside the findings. */
export interface Figures {
  readonly cluster: string;
  readonly agents: number;
  readonly ready: number;
  /** Apps that the region has, or that the index has. Null if no agent answers. */
  readonly apps: number | null;
  /** Since the newest checkpoint, in ms. Null without one. */
  readonly checkpoint_age_ms: number | null;
  /** For how long changes have waited for a checkpoint. Null if no agent says. */
  readonly checkpoint_waiting_ms: number | null;
  /** Neither an agent nor the store tells whether there is a checkpoint. */
  readonly checkpoint_unknown?: true;
  /** The cluster does not show its state to this caller. */
  readonly refused?: true;
  /** Agents that this host cannot reach from outside the fleet's network. They may well run. */
  readonly unreached?: number;
  /** No agent that this host reaches can tell whether they do. */
  readonly ready_unknown?: true;
  /** Of the global tier: it has no agents, because the only region is the whole fleet. */
  readonly standalone?: true;
}

export interface Seen {
  readonly figures: Figures;
  readonly facts: ClusterFacts;
  /** The agents that answer, the ready ones first. */
  readonly up: readonly FleetAgent[];
}

/** `down` tells whether some or all agents are down, if `asked` does not have them all. */
export async function lookAtCluster(
  fleet: Fleet,
  cluster: string,
  asked: readonly AgentState[],
  down?: "some" | "all",
): Promise<Seen> {
  const having = (ready: boolean): FleetAgent[] =>
    asked.flatMap(({ of, readiness }) => (readiness?.ready === ready ? of : []));
  const up = [...having(true), ...having(false)];
  // The list of a large region's workers is long, so a healthy region is not asked for it.
  const isWell = asked.every(({ readiness, refusal }) => readiness?.ready === true && refusal === undefined);
  const namesakes = isWell || cluster === GLOBAL_CLUSTER ? new Namesakes() : await Namesakes.at(up);
  const states = asked.filter(({ of, readiness }) => readiness !== undefined || !namesakes.isRemoved(of.api));
  const agents = states.map((state) => agentFacts(cluster, state, namesakes));
  const isAllDown = down === "all" || (up.length === 0 && states.length > 0);
  const [apps, ofAgents, ofMembers, ofStore, pendingRestore] = await Promise.all([
    appsIn(cluster, up),
    backupAt(up),
    membershipFacts(cluster, up, fleet.global),
    down !== undefined || up.length < states.length ? askStore(fleet, cluster, isAllDown) : undefined,
    up[0] && pendingRestoreAt(up[0].api),
  ]);
  const { ageMs: storedAgeMs, isUnread, ...stored } = ofStore ?? {};
  const said = agents.flatMap(({ reported = [] }) => reported.map(({ text }) => text));
  const figures: Figures = {
    cluster,
    agents: states.length,
    ready: having(true).length,
    apps,
    checkpoint_age_ms: storedAgeMs ?? ofAgents.backup?.ageMs ?? null,
    checkpoint_waiting_ms: ofAgents.backup?.waitingMs ?? null,
    ...(isUnread === true && { checkpoint_unknown: true }),
    ...(ofAgents.refusal !== undefined && { refused: true }),
  };
  const facts = { cluster, agents, isAllAsked: true, ...ofAgents, ...ofMembers, ...stored, pendingRestore };
  return { figures, facts: { ...facts, ownEnding: ownEnding(fleet, cluster, said) }, up };
}

interface StoreFacts extends Pick<ClusterFacts, "waiting" | "unstartedRestore" | "storeFailure"> {
  readonly ageMs?: number | undefined;
  readonly isUnread?: boolean;
}

/** An agent that waits for a checkpoint that it can restore opens no port, and leaves its reason in the store. */
async function askStore(fleet: Fleet, cluster: string, isAllDown: boolean): Promise<StoreFacts> {
  const { storeStandingOf } = await import("@patina/restore"); // A healthy fleet's status does not load it.
  const standing = await storeStandingOf(fleet, cluster, isAllDown).catch(asAppError);
  if (standing === undefined || standing instanceof AppError)
    return isAllDown ? { isUnread: true, storeFailure: standing?.message } : {};
  const { ageMs, waiting, unstarted } = standing;
  return {
    ageMs,
    waiting,
    unstartedRestore: unstarted && { ...unstarted, at: new Date(unstarted.atMs).toISOString() },
  };
}

/** The sum of the regions' apps would count an app in two regions twice, so the index is asked for its own number. */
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

async function backupAt(agents: readonly FleetAgent[]): Promise<Pick<ClusterFacts, "backup" | "refusal">> {
  let refusal: string | undefined;
  for (const { api } of agents) {
    const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
    const answer = await client.call(API.listCheckpointNotes).catch(asAppError);
    if (answer instanceof AppError) {
      if (isDenied(answer)) refusal = answer.message;
      continue;
    }
    const taken = answer.notes.filter(({ level }) => level !== "verified").map(({ atMs }) => atMs);
    const ageMs = taken.length === 0 ? null : Math.max(0, systemNow().wallMs - Math.max(...taken));
    return { backup: { ageMs, waitingMs: answer.waitingMs } };
  }
  return { refusal };
}
