/**
 * The agents of a running cluster restart with restored data one after another, so that the others keep serving.
 *
 *   old generation:  downloading ──► waiting ──► exit                              departure.ts
 *                          ▲  ▼
 *                         blocked
 *   new generation:                              start ──► settling ──► normal     settling.ts
 *
 * The generation's record lists the running agents, so all of them compute the same order without a coordinator. Turns
 * only protect lookups. An agent that restarts out of turn restores the same data, and every wait has a limit.
 *
 * This file has the order, and what agents know about each other's progress.
 */
import { rendezvous } from "@patina/base";

export const TURN_LIMITS = {
  /** The most agents that switch one after another. A larger cluster forms several lines, which advance in parallel. */
  lineLength: 4,
  /** After this time, an agent stops waiting for its download, and fetches the rest at its next start. */
  downloadMs: 60_000,
  /** How long one agent may take to restart before the others go on without it. */
  turnMs: 30_000,
  /** How long an agent keeps its place in line while the store does not respond. */
  outageMs: 10_000,
  /** How long a blocked agent refuses writes if no peer switches. */
  blockedMs: 120_000,
  /** The pause between two turns, in which clients and links reconnect to the agent that has returned. */
  reconnectMs: 1500,
  /** How long a poll of a peer may take. */
  pollMs: 2000,
  /** The time in which every peer notices that an agent is back in line. It exceeds a poll and the pause before it. */
  rejoinMs: 3500,
  /** How long an agent believes that its peers have left it behind, once none of them responds any more. */
  hearsayMs: 30_000,
  /** How long a restarted agent keeps its listeners closed while it catches up with the peers that are back. */
  catchUpMs: 10_000,
  /** How long the holders of leases are awaited once all agents are back. Their leases expire by then. */
  leasesMs: 10_000,
  /** The time that a writer gets to repair its rows after it has reconnected. */
  rewriteMs: 3000,
  /** How long the old lists may hide accepted writes. A deploy keeps its old machines for only ten seconds. */
  hiddenWritesMs: 4000,
  /** No agent settles for longer. It covers the download and the turns of a whole line. */
  settleMs: 180_000,
} as const;

/** What a poll can find, and what that means for the line. */
const STANDINGS = {
  downloading: "in-line",
  waiting: "in-line",
  /** It has read the restore in the store, but its next start would fail. */
  blocked: "out-of-line",
  /** It has heard of the restore, but cannot read it in its own store. */
  unconfirmed: "out-of-line",
  /** It has yet to read the restore. */
  unaware: "missing",
  /** Its port is closed, or it is still starting. Either way, it serves no old lists. */
  exited: "missing",
  /** It does not respond, so it may be dead, or may still be serving behind a partition. */
  silent: "missing",
  /** It is settling, and expects nobody to accept writes until all agents are back. */
  switched: "back",
  /** It is settling, and can combine new writes with the old lists of the agents that are not back yet. */
  combining: "back",
  settled: "back",
} as const;

export type PeerProgress = keyof typeof STANDINGS;
type Standing = (typeof STANDINGS)[PeerProgress];

/** The latest result of polling one peer. */
export interface Sighting {
  readonly progress: PeerProgress;
  /** The result of the very first poll. */
  readonly first: PeerProgress;
  /** Since when the peer has had its present standing. */
  readonly sinceMs: number;
  /** Whether any poll has found the peer in the new generation. */
  readonly wasBack?: boolean;
  /** Set if the agent saw this before its restart, and no poll has ended since. */
  readonly isFromLastProcess?: boolean;
}

/** By node id. A peer has no entry until its first poll has ended. */
export type Sightings = Readonly<Record<string, Sighting>>;

export function sighted(before: Sighting | undefined, progress: PeerProgress, nowMs: number): Sighting {
  const isUnchanged = before !== undefined && STANDINGS[before.progress] === STANDINGS[progress];
  const wasBack = before?.wasBack === true || STANDINGS[progress] === "back";
  return { progress, first: before?.first ?? progress, sinceMs: isUnchanged ? before.sinceMs : nowMs, wasBack };
}

export function stands(peer: Sighting | undefined, standing: Standing): boolean {
  return peer !== undefined && STANDINGS[peer.progress] === standing;
}

/** Whether the peer has used up the time for a restart. It then counts as dead until it responds. */
export function isOverdue(peer: Sighting | undefined, nowMs: number): boolean {
  return peer !== undefined && stands(peer, "missing") && nowMs - peer.sinceMs >= TURN_LIMITS.turnMs;
}

export interface Place {
  /** The agents that switch before this one, in order. */
  readonly ahead: readonly string[];
  /** The other agents of this agent's line. */
  readonly line: readonly string[];
  /** The agents of the next line, which is the first line for an agent of the last. */
  readonly nextLine: readonly string[];
  /** The agents to poll. A poll also prompts an unaware agent, so these include the last to switch in the next line. */
  readonly polled: readonly string[];
}

/** The order is that of the publisher's election in reverse, so that the region's heartbeats continue for longest. */
export function placeOf(self: string, running: readonly string[]): Place {
  const { lineLength } = TURN_LIMITS;
  const ranked = rendezvous("border", running);
  const rank = ranked.indexOf(self);
  if (rank < 0) return { ahead: [], line: [], nextLine: [], polled: ranked.slice(0, lineLength) };
  const start = rank - (rank % lineLength);
  const end = start + lineLength;
  const line = ranked.slice(start, end).filter((node) => node !== self);
  const nextLine =
    end < ranked.length ? ranked.slice(end, end + lineLength) : ranked.slice(0, Math.min(start, lineLength));
  return { ahead: ranked.slice(rank + 1, end).reverse(), line, nextLine, polled: [...line, ...nextLine.slice(0, 1)] };
}
