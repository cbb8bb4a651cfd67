/**
 * Decides when each agent of a running cluster restarts with the restored data, so that the others keep serving.
 *
 *   old generation:  downloading ──► waiting ──► exit
 *   new generation:                              start ──► settling ──► normal operation
 *
 * The generation's record lists the running agents, so all of them compute the same order without a coordinator. Turns
 * only protect lookups. An agent that restarts out of turn restores the same data, and every wait has a limit.
 */
import { rendezvous } from "@patina/base";

export const TURN_LIMITS = {
  /** The most agents that switch one after another. A larger cluster forms several lines, which advance in parallel. */
  lineLength: 4,
  /** After this time, an agent stops waiting for its download, and fetches the rest at its next start. */
  downloadMs: 60_000,
  /** How long one agent may take to restart before the others go on without it. */
  turnMs: 30_000,
  /** How long an agent whose turn has come keeps serving while the store fails. */
  storeMs: 120_000,
  /** The pause between two turns, in which clients and links reconnect to the agent that has returned. */
  reconnectMs: 1500,
  /** How long the holders of leases are awaited once all agents are back. Their leases expire by then. */
  leasesMs: 10_000,
  /** The time that a writer gets to repair its rows after it has reconnected. */
  rewriteMs: 3000,
  /** How long the old lists may hide accepted writes. A deploy keeps its old machines for only ten seconds. */
  hiddenWritesMs: 4000,
  /** No agent settles for longer. It covers the download and the turns of a whole line. */
  settleMs: 180_000,
} as const;

/** `absent` covers an agent that is restarting, dead or unreachable. One that is `unaware` has yet to read the record. */
export type PeerProgress = "unaware" | "downloading" | "waiting" | "absent" | "switched" | "settled";

export interface Place {
  /** The agents that switch before this one, in order. */
  readonly ahead: readonly string[];
  /** The agents to poll. A poll also prompts an unaware agent, so these include one of the next line. */
  readonly polled: readonly string[];
}

/** The order is that of the publisher's election in reverse, so that the region's heartbeats continue for longest. */
export function placeOf(self: string, running: readonly string[]): Place {
  const { lineLength } = TURN_LIMITS;
  const ranked = rendezvous("border", running);
  const rank = ranked.indexOf(self);
  if (rank < 0) return { ahead: [], polled: ranked.slice(0, lineLength) };
  const start = rank - (rank % lineLength);
  const end = start + lineLength;
  const polled = new Set([...ranked.slice(start, end), ranked[end] ?? ranked[0] ?? self]);
  return { ahead: ranked.slice(rank + 1, end).reverse(), polled: [...polled].filter((node) => node !== self) };
}

export interface Wait {
  /** What each agent of `Place.ahead` was last seen doing. */
  readonly ahead: readonly PeerProgress[];
  /** The time since this agent learned of the restore. */
  readonly elapsedMs: number;
  /** The time since `ahead` last changed. */
  readonly unchangedMs: number;
  readonly isDownloading: boolean;
}

export function isOwnTurn({ ahead, elapsedMs, unchangedMs, isDownloading }: Wait): boolean {
  const { downloadMs, turnMs, reconnectMs } = TURN_LIMITS;
  if (elapsedMs >= downloadMs + ahead.length * turnMs) return true;
  if (isDownloading && elapsedMs < downloadMs) return false;
  // A settled agent shows that the turns are over, and that this agent has missed them.
  if (ahead.length === 0 || ahead.includes("settled")) return true;
  if (ahead.some(isInLine)) return false;
  // If the agent just ahead is back, it has normally given up on any missing one before it.
  const hasWaitedForAll = ahead.every((it) => it === "switched") || elapsedMs >= turnMs;
  return unchangedMs >= (ahead.at(-1) === "switched" && hasWaitedForAll ? reconnectMs : turnMs);
}

/** Whether the agent still serves the old data, and will switch within its own limits. */
export function isInLine(peer: PeerProgress): boolean {
  return peer === "downloading" || peer === "waiting";
}

/** What a switched agent is waiting for. Each entry applies once the earlier ones do not. */
const PATIENCE_MS = {
  /** A polled agent is still in line. */
  turns: Infinity,
  /** An agent has yet to join the new generation. */
  agents: TURN_LIMITS.turnMs,
  /** The holder of a lease has yet to renew it. */
  leases: TURN_LIMITS.leasesMs,
  /** The cluster has writers that repair their rows after a restore. */
  rows: TURN_LIMITS.rewriteMs,
  nothing: 0,
} as const;

export type Outstanding = keyof typeof PATIENCE_MS;

/**
 * `elapsedMs` counts from the agent's start, and `unchangedMs` from the last change of `outstanding`. After
 * `skip-missing`, the agent stops waiting for missing agents, but still waits for the writers of the others.
 */
export function settlingStep(
  outstanding: Outstanding,
  elapsedMs: number,
  unchangedMs: number,
): "wait" | "skip-missing" | "finish" {
  if (elapsedMs >= TURN_LIMITS.settleMs) return "finish";
  if (unchangedMs < PATIENCE_MS[outstanding]) return "wait";
  return outstanding === "agents" ? "skip-missing" : "finish";
}
