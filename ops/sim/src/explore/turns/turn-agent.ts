/**
 * One agent in the explored turns. Every decision is the production code's. This file supplies what a real agent gets
 * from its timers, its polls, its disk and its store.
 */
import {
  advanceDeparture,
  advanceSettling,
  beginSettling,
  canCombine,
  type Departure,
  hasResumed,
  isOwnTurn,
  judgeHearsay,
  type Obstacle,
  type PeerProgress,
  type Place,
  type Settling,
  sighted,
  type Sightings,
  stands,
} from "@patina/backup";

const DOWNLOAD_MS = 2000;
export const RESTART_MS = 8000;
export const STORE_POLL_MS = 30_000;

export type Stage = "unaware" | "departing" | "restarting" | "settling" | "settled" | "dead";

/** Steps replace an agent's nested objects instead of changing them, so a shallow copy is independent. */
export interface Agent {
  readonly node: string;
  readonly place: Place;
  stage: Stage;
  sinceMs: number;
  /**
   * `no-room` and `no-store` outlast a restart. A `hang` keeps the download from ending, and a `wedge` freezes the
   * agent while it still responds to polls.
   */
  trouble?: "no-room" | "no-store" | "hang" | "wedge" | undefined;
  /** Its next start fails for a reason that no check reveals. */
  isDoomed?: boolean;
  peers: Sightings;
  /** A peer or the command has told it of the restore. */
  hasHeard?: boolean;
  hearsayMs?: number | undefined;
  departure?: Departure | undefined;
  /** As of its last decision. */
  hasResumed?: boolean;
  obstacle?: Obstacle | undefined;
  downloadedMs?: number | undefined;
  settling?: Settling | undefined;
  /** Its next start will report the rows that it acknowledged after the commit. */
  isMarked?: boolean;
}

export interface Cluster {
  readonly nowMs: number;
  readonly keepLeased: boolean;
  readonly agents: readonly Agent[];
}

export function isOld({ stage }: Agent): boolean {
  return stage === "unaware" || stage === "departing";
}

export function isNew({ stage }: Agent): boolean {
  return stage === "settling" || stage === "settled";
}

export function cannotStart({ trouble }: Agent): boolean {
  return trouble === "no-room" || trouble === "no-store";
}

export function isLeftBehind(agent: Agent): boolean {
  return isOld(agent) && (agent.departure?.isLeftBehind ?? agent.hearsayMs !== undefined);
}

export function acceptsWrites(agent: Agent): boolean {
  if (agent.stage === "unaware") return agent.hearsayMs === undefined;
  if (agent.departure !== undefined) return agent.hasResumed === true;
  return agent.stage === "settled" || (agent.settling?.mayServe === true && agent.settling.acceptsWrites);
}

export function progressOf(agent: Agent, cluster: Cluster): PeerProgress {
  switch (agent.stage) {
    case "unaware":
      return agent.hasHeard === true && agent.trouble === "no-store" ? "unconfirmed" : "unaware";
    case "departing":
      if (agent.departure?.linedUpMs === undefined && agent.obstacle !== undefined) return "blocked";
      return isDownloading(agent, cluster.nowMs) ? "downloading" : "waiting";
    case "restarting":
      return "exited";
    case "dead":
      return "silent";
    case "settling":
      if (agent.settling?.mayServe !== true) return "exited";
      return isCombining(cluster) ? "combining" : "switched";
    case "settled":
      return "settled";
  }
}

export function restart(agent: Agent, nowMs: number, stage: "restarting" | "dead" = "restarting"): void {
  // The note keeps the missing peers, but only if the agent exits in its turn. `advance` sets them again then.
  const forgotten = { departure: undefined, obstacle: undefined, downloadedMs: undefined, settling: undefined };
  Object.assign(agent, forgotten, {
    stage,
    sinceMs: nowMs,
    peers: {},
    hearsayMs: undefined,
    hasHeard: false,
    hasResumed: false,
  });
  if (!cannotStart(agent)) agent.trouble = undefined;
}

/** `seen` has each agent's progress as of the last tick, because a poll's result is never quite current. */
export function advance(agent: Agent, cluster: Cluster, seen: ReadonlyMap<string, PeerProgress>): void {
  const { nowMs } = cluster;
  const elapsedMs = nowMs - agent.sinceMs;
  if (agent.stage === "unaware") return listen(agent, cluster, seen);
  if (agent.stage === "departing") return depart(agent, cluster, seen);
  if (agent.stage === "settling") return settle(agent, cluster, seen);
  if (agent.stage !== "restarting" || elapsedMs < RESTART_MS || cannotStart(agent) || agent.isDoomed === true) return;
  const peers = cluster.agents.map(({ node }) => node).filter((node) => node !== agent.node);
  Object.assign(agent, { stage: "settling", sinceMs: nowMs, settling: beginSettling(peers, nowMs) });
}

function listen(agent: Agent, cluster: Cluster, seen: ReadonlyMap<string, PeerProgress>): void {
  const { nowMs, agents } = cluster;
  if (agent.trouble !== "no-store") {
    if (agent.hasHeard !== true && nowMs - agent.sinceMs < STORE_POLL_MS) return;
    const wasOutOfLine = Object.keys(agent.peers).length > 0;
    const departure = { learnedMs: nowMs, linedUpMs: nowMs, wasOutOfLine, isLeftBehind: isLeftBehind(agent) };
    Object.assign(agent, { stage: "departing", sinceMs: nowMs, departure, peers: {}, hearsayMs: undefined });
    agent.downloadedMs = nowMs + DOWNLOAD_MS;
    return;
  }
  const members = agents.map(({ node }) => node);
  const asked = members.filter((node) => node !== agent.node);
  if (agent.hasHeard !== true && !agents.some(isNew)) return;
  poll(agent, asked, cluster, seen);
  agent.hearsayMs = judgeHearsay(agent.hearsayMs, { nowMs, self: agent.node, members, asked, peers: agent.peers });
  agent.isMarked = agent.hearsayMs !== undefined;
}

function depart(agent: Agent, cluster: Cluster, seen: ReadonlyMap<string, PeerProgress>): void {
  const { nowMs, agents } = cluster;
  const { place, departure: before } = agent;
  if (before === undefined) throw new Error("a departing agent has not read the restore");
  if (cannotStart(agent)) {
    agent.obstacle ??= { sinceMs: nowMs, isOutage: agent.trouble === "no-store" };
    agent.downloadedMs = undefined;
  } else {
    agent.downloadedMs ??= nowMs + DOWNLOAD_MS;
    if (!isDownloading(agent, nowMs)) agent.obstacle = undefined;
  }
  const everyone = agents.map(({ node }) => node).filter((node) => node !== agent.node);
  poll(agent, before.wasOutOfLine ? everyone : place.polled, cluster, seen);
  const { peers, obstacle } = agent;
  const facts = { nowMs, place, peers, obstacle, isDownloading: isDownloading(agent, nowMs) };
  const departure = advanceDeparture(before, facts);
  agent.departure = departure;
  agent.hasResumed = hasResumed(departure, nowMs);
  if (departure.isLeftBehind || agent.hasResumed) agent.isMarked = true;
  if (!isOwnTurn(departure, facts)) return;
  if (cannotStart(agent)) throw new Error("an agent exits for a start that is certain to fail");
  restart(agent, nowMs);
  agent.peers = Object.fromEntries(Object.entries(peers).filter(([, peer]) => stands(peer, "missing")));
}

function settle(agent: Agent, cluster: Cluster, seen: ReadonlyMap<string, PeerProgress>): void {
  const { nowMs, agents } = cluster;
  const { place, settling: before } = agent;
  if (before === undefined) throw new Error("a settling agent has not started");
  poll(agent, place.polled, cluster, seen);
  // Catching up takes longer than a poll.
  const joined = agents.filter((it) => isNew(it) && nowMs > agent.sinceMs + 500 && nowMs > it.sinceMs);
  const caughtUp = new Set(joined.map(({ node }) => node));
  const facts = { nowMs, place, peers: agent.peers, caughtUp, isCombining: isCombining(cluster) };
  agent.settling = advanceSettling(before, { ...facts, isServing: before.mayServe, writers: () => "rows" });
  if (agent.settling.isFinished) Object.assign(agent, { stage: "settled", peers: {} });
}

function poll(agent: Agent, nodes: readonly string[], cluster: Cluster, seen: ReadonlyMap<string, PeerProgress>): void {
  const sightings = nodes.map((node) => [node, sighted(agent.peers[node], seen.get(node) ?? "silent", cluster.nowMs)]);
  agent.peers = Object.fromEntries(sightings) as Sightings;
  if (agent.stage === "unaware") return;
  for (const peer of cluster.agents) if (peer.stage === "unaware" && nodes.includes(peer.node)) peer.hasHeard = true;
}

function isDownloading({ downloadedMs, trouble }: Agent, nowMs: number): boolean {
  return trouble === "hang" || nowMs < (downloadedMs ?? Infinity);
}

function isCombining({ agents, keepLeased }: Cluster): boolean {
  return canCombine({ agents: agents.length, keepLeased, hasKubernetesLease: false });
}
