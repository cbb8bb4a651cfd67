/** Decides what an agent does between reading a restore in the store and exiting for it. */
import { isOverdue, type Place, type Sightings, stands, TURN_LIMITS } from "./line.ts";

/** An unbroken series of failed attempts to prepare the next start, or to read the store. */
export interface Obstacle {
  readonly sinceMs: number;
  /** The store has not responded properly, which often passes within seconds. */
  readonly isOutage: boolean;
}

export interface Departure {
  /** When the agent read the restore. */
  readonly learnedMs: number;
  /** When it last joined the line. Undefined while it is blocked. */
  readonly linedUpMs: number | undefined;
  /** It has told its peers not to wait for it, so one of them may be about to exit out of order. */
  readonly wasOutOfLine: boolean;
  /** The new generation has gone on without this agent. That does not change when the agent lines up again. */
  readonly isLeftBehind: boolean;
}

export interface DepartureFacts {
  readonly nowMs: number;
  readonly place: Place;
  readonly peers: Sightings;
  readonly isDownloading: boolean;
  readonly obstacle: Obstacle | undefined;
}

export function isOutOfLine(obstacle: Obstacle | undefined, nowMs: number): boolean {
  return obstacle !== undefined && (!obstacle.isOutage || nowMs - obstacle.sinceMs >= TURN_LIMITS.outageMs);
}

/** Whether no polled peer serves, although the host of one is up. */
function servesAlone({ place, peers }: DepartureFacts): boolean {
  const polled = place.polled.map((node) => peers[node]?.progress);
  return place.line.length > 0 && polled.includes("exited") && polled.every((it) => it === "exited" || it === "silent");
}

/**
 * Whether this agent serves alone, and its peers have had their time to start. The cause may be one that no check
 * foresees, such as a broken installation, and may then be the same here.
 */
export function isLastServer(facts: DepartureFacts): boolean {
  return servesAlone(facts) && facts.place.polled.every((node) => isOverdue(facts.peers[node], facts.nowMs));
}

export function advanceDeparture(before: Departure, facts: DepartureFacts): Departure {
  const { nowMs, peers, obstacle } = facts;
  const isBlocked = isOutOfLine(obstacle, nowMs) || isLastServer(facts);
  const wasOutOfLine = before.wasOutOfLine || isBlocked;
  const sightings = Object.values(peers);
  const hasMissedTurns = sightings.some(({ progress }) => progress === "settled");
  const isPassedBy = isBlocked && sightings.some((it) => stands(it, "back"));
  return {
    learnedMs: before.learnedMs,
    linedUpMs: isBlocked ? undefined : (before.linedUpMs ?? nowMs),
    wasOutOfLine,
    isLeftBehind: before.isLeftBehind || hasMissedTurns || isPassedBy,
  };
}

/** Whether the agent works as if there were no restore, because for all it knows, the whole cluster is blocked. */
export function hasResumed({ learnedMs, linedUpMs, isLeftBehind }: Departure, nowMs: number): boolean {
  return linedUpMs === undefined && !isLeftBehind && nowMs - learnedMs >= TURN_LIMITS.blockedMs;
}

/**
 * Whether every peer that had switched is running in an earlier generation again. Other peers prove nothing, because
 * they may only be unable to read their store.
 */
export function havePeersLostRestore(peers: Sightings): boolean {
  const switched = Object.values(peers).filter(({ wasBack }) => wasBack);
  return switched.length > 0 && switched.every(({ progress }) => progress === "unaware" || progress === "unconfirmed");
}

export function isOwnTurn({ linedUpMs, wasOutOfLine }: Departure, facts: DepartureFacts): boolean {
  const { downloadMs, turnMs, reconnectMs, rejoinMs } = TURN_LIMITS;
  const { nowMs, place, peers, isDownloading, obstacle } = facts;
  if (linedUpMs === undefined || obstacle !== undefined) return false;
  if (servesAlone(facts)) return false;
  const elapsedMs = nowMs - linedUpMs;
  if (elapsedMs >= downloadMs + place.ahead.length * turnMs) return true;
  if (isDownloading && elapsedMs < downloadMs) return false;
  if (wasOutOfLine && place.line.length > 0 && elapsedMs < rejoinMs) return false;

  // The agents behind matter too, because one of them may have gone first while this agent was out of line.
  const holdsUp = (node: string): boolean => {
    const peer = peers[node];
    if (peer === undefined) return true;
    if (stands(peer, "out-of-line") || isOverdue(peer, nowMs)) return false;
    if (stands(peer, "back")) return nowMs - peer.sinceMs < reconnectMs;
    return place.ahead.includes(node) || peer.progress === "exited" || peer.progress === "silent";
  };
  return !place.line.some(holdsUp);
}

const RETRY_MS = { min: 2000, max: 10_000 } as const;

/** The pause before the next attempt to overcome an obstacle. It grows with the obstacle's age. */
export function retryPauseMs(obstacle: Obstacle | undefined, nowMs: number): number {
  const ageMs = nowMs - (obstacle?.sinceMs ?? nowMs);
  return Math.min(RETRY_MS.max, Math.max(RETRY_MS.min, ageMs / 10));
}
