/**
 * Two generations cannot gossip, so agents poll each other during a restore. A poll also makes an unaware peer look at
 * its store. This file chooses whom to poll, and interprets the answers. No agent ever waits for one.
 */
import { isUpFor, type MemberState } from "@patina/base";
import { SWITCH_LIMITS } from "./limits.ts";

/** The most peers that an agent polls at a time. */
const POLLED_MAX = 16;

/** What an agent says about itself. The words are those that agents of 0.7.0 understand. */
export type OwnProgress = "starting" | "downloading" | "blocked" | "unconfirmed" | "settled";

/** `exited` means that the peer's port is closed, and `silent` that it has not responded. */
export type PollAnswer = PollResponse | "exited" | "silent";

export interface PollResponse {
  readonly generation: number;
  readonly progress: string | undefined;
  /** Set by an agent of 0.7.0, which exits and starts again in order to switch. */
  readonly restarts?: boolean;
}

/** A peer as gossip sees it. */
export interface Peer {
  readonly node: string;
  /** Undefined if it is known only from an earlier run. */
  readonly state: MemberState | undefined;
  readonly isCaughtUp: boolean;
}

export interface Sighting {
  /**
   * - `serving`: it knows of no restore to apply.
   * - `staging` and `blocked`: it has read a restore in its store.
   * - `unconfirmed`: it has only heard of one.
   */
  readonly progress: "serving" | "staging" | "blocked" | "unconfirmed" | "exited" | "silent";
  /** Undefined unless it has responded. */
  readonly generation: number | undefined;
  /** The highest generation that any poll has found it in. */
  readonly highestGeneration: number;
  /** Since when it has not responded. */
  readonly missingSinceMs: number | undefined;
  /** Whether it has responded to any poll, if only to say that it is starting. */
  readonly hasResponded: boolean;
  /** Whether it was about to restart for the restore when it last responded. */
  readonly isRestarting: boolean;
}

/** By node id. A peer has no entry until its first poll has ended. */
export type Sightings = Readonly<Record<string, Sighting>>;

const PROGRESS = new Map<string | undefined, Sighting["progress"]>([
  ["downloading", "staging"],
  ["waiting", "staging"], // An agent of 0.7.0 awaits its turn to restart.
  ["blocked", "blocked"],
  ["unconfirmed", "unconfirmed"],
]);

export function sighted(before: Sighting | undefined, answer: PollAnswer, nowMs: number): Sighting {
  const { highestGeneration = 0, missingSinceMs = nowMs, isRestarting = false } = before ?? {};
  const hasResponded = before?.hasResponded === true || typeof answer !== "string";
  // The generation of a starting agent does not count, because its start may still fail.
  if (typeof answer === "string" || answer.progress === "starting") {
    const progress = answer === "silent" ? "silent" : "exited";
    return { progress, generation: undefined, highestGeneration, missingSinceMs, hasResponded, isRestarting };
  }
  const { generation, restarts = false } = answer;
  const progress = PROGRESS.get(answer.progress) ?? "serving";
  return {
    progress,
    generation,
    highestGeneration: Math.max(highestGeneration, generation),
    missingSinceMs: undefined,
    hasResponded,
    isRestarting: restarts && progress === "staging",
  };
}

export function isAfter(peer: Sighting | undefined, generation: number): boolean {
  return (peer?.generation ?? 0) > generation;
}

/** Whether the peer has said that it cannot follow. */
export function isStuck(peer: Sighting | undefined): boolean {
  return peer?.progress === "blocked" || peer?.progress === "unconfirmed";
}

/** Whether the peer has missed the whole switch, as a host does that died just before the commit. */
export function isAbsent(peer: Sighting | undefined, nowMs: number): boolean {
  if (peer === undefined || peer.hasResponded) return false;
  return peer.progress === "silent" || nowMs - (peer.missingSinceMs ?? nowMs) >= SWITCH_LIMITS.pollMs;
}

/**
 * An agent that may have missed a restore polls any peers. Otherwise it polls those that gossip has lost, and after a
 * switch also those that have yet to reconnect. In a cluster that was never restored, a few lost peers mean nothing.
 */
export function peersToPoll(
  peers: readonly Peer[],
  own: { readonly generation: number; readonly isBehind: boolean; readonly hasJustSwitched: boolean },
): string[] {
  const isLost = ({ state, isCaughtUp }: Peer): boolean =>
    !isUpFor("work", state) || (own.hasJustSwitched && !isCaughtUp);
  const lost = peers.filter(isLost);
  const areMostLost = 2 * lost.length > peers.length;
  const targets = own.isBehind ? peers : own.generation > 1 || areMostLost ? lost : [];
  return targets.slice(0, POLLED_MAX).map(({ node }) => node);
}

/** Whether a peer is only on the other side of the switch, or is restarting for it, whatever gossip says. */
export function isTakingPart(peer: Sighting, generation: number, nowMs: number): boolean {
  if (peer.progress === "exited") return peer.isRestarting && !isOverdue(peer, nowMs);
  if (peer.generation === undefined || peer.generation === generation) return peer.progress === "staging";
  return peer.generation > generation || !isStuck(peer);
}

export function isOverdue({ missingSinceMs }: Sighting, nowMs: number): boolean {
  return missingSinceMs !== undefined && nowMs - missingSinceMs >= SWITCH_LIMITS.absenceMs;
}

/**
 * Whether every peer that had switched is running without that restore again. Other peers prove nothing, because they
 * may only be unable to read their store.
 */
export function havePeersLostRestore(peers: Sightings, generation: number): boolean {
  const switched = Object.values(peers).filter(({ highestGeneration }) => highestGeneration > generation);
  const isWithout = (peer: Sighting): boolean =>
    !isAfter(peer, generation) && (peer.progress === "serving" || peer.progress === "unconfirmed");
  return switched.length > 0 && switched.every(isWithout);
}
