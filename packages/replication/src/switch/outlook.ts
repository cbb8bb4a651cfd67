/** Derives from the state of a switch what the rest of the agent, and its peers, see of it. */
import { SWITCH_LIMITS } from "./limits.ts";
import { isOverdue, isTakingPart, type OwnProgress, type Peer } from "./peers.ts";
import type { Outlook, SwitchState } from "./protocol.ts";
import { type Pending, pendingOf, type Restore, type Stage } from "./stages.ts";

type State = Readonly<SwitchState<Restore>>;

export const NO_RESTORE: Outlook = {
  isSwitching: false,
  isImminent: false,
  isLeftBehind: false,
  isSettling: false,
  progress: undefined,
  blocked: undefined,
  whyUnread: undefined,
};

/** Whether the agent works as if there were no restore, because for all it knows, the whole cluster is blocked. */
export function hasResumed({ learnedMs, leftBehindMs }: Pending<Restore>, nowMs: number): boolean {
  return leftBehindMs === undefined && nowMs - learnedMs >= SWITCH_LIMITS.blockedMs;
}

export function isLeftBehind({ stage }: State): boolean {
  return (stage.name === "asking" ? stage.confirmedMs : pendingOf(stage)?.leftBehindMs) !== undefined;
}

/**
 * A process that has not read its store, or begins as blocked, must not serve before this is true. Its peers may have
 * switched long ago, and an earlier process may have served their lists.
 */
export function knowsWhetherBehind({ stage, pollAtMs, sightings }: State, nowMs: number): boolean {
  const hasPolledPeers = Object.keys(pollAtMs).every((node) => node in sightings);
  return hasPolledPeers && (stage.name !== "asking" || mayBelievePeers(stage, nowMs));
}

/** The store gets the first word, unless it fails or is slow. */
export function mayBelievePeers(asking: Extract<Stage<unknown>, { name: "asking" }>, nowMs: number): boolean {
  return asking.cause !== undefined || nowMs - asking.sinceMs >= SWITCH_LIMITS.pollMs;
}

export function outlookOf(state: State, nowMs: number): Outlook {
  const { stage, isUnsettled } = state;
  const pending = pendingOf(stage);
  const isBehind = isLeftBehind(state);
  const isSwitching = isBehind || (pending !== undefined && !hasResumed(pending, nowMs));
  const isUnderWay = stage.name === "staging" || stage.name === "switching";
  return {
    isSwitching,
    isImminent: isSwitching && isUnderWay,
    isLeftBehind: isBehind,
    isSettling: isUnsettled,
    progress: isUnderWay ? "downloading" : isUnsettled ? "settling" : undefined,
    blocked: stage.name === "blocked" ? { generation: stage.restore.generation, cause: stage.cause } : undefined,
    whyUnread:
      stage.name === "asking" && isBehind ? (stage.cause ?? "its checkpoint store does not respond") : undefined,
  };
}

export function progressForPeers({ stage }: State): OwnProgress {
  if (stage.name === "asking") return stage.cause === undefined ? "settled" : "unconfirmed";
  const words = { current: "settled", staging: "downloading", switching: "starting", settling: "settled" } as const;
  return stage.name === "blocked" ? "blocked" : words[stage.name];
}

/** Whether the peer counts as alive whatever gossip says. */
export function isPresumedAlive(state: State, { node, state: byGossip }: Peer, nowMs: number): boolean {
  const { stage, generation, switchedMs } = state;
  const pending = pendingOf(stage);
  const isBehind = isLeftBehind(state);
  const isDuringRestore = isBehind || (pending === undefined ? switchedMs !== undefined : !hasResumed(pending, nowMs));
  if (!isDuringRestore) return false;
  const sighting = state.sightings[node];
  if (sighting !== undefined && isTakingPart(sighting, generation, nowMs)) return true;
  if (pending?.restore.running.includes(node) !== true) return false;
  // A peer that switches leaves the old generation's gossip, perhaps before any poll has reached it.
  if (sighting === undefined) return isBehind || byGossip === "left";
  return byGossip === "left" && sighting.progress === "exited" && !isOverdue(sighting, nowMs);
}
