/**
 * Passes each message (frame) from a peer to the component of `Replica` that handles it. Members exchange transactions,
 * which each writer numbers as versions. If that cannot make two replicas equal, one replica "merges" a snapshot of all
 * the other's rows. This file starts such a merge if a peer's response shows that this member has missed deletions.
 */
import type { NodeId, Now } from "@patina/base";
import type { Frame, UnknownFrame } from "@patina/gossip";
import type { StaleDiskCheck } from "./stale-disk-check.js";
import type { Reconciliation } from "./reconciliation.js";
import type { PurgeAnnouncements } from "./purge-announcements.js";
import type { Merge } from "./merge.js";
import type { MergePlanner } from "./merge-planner.js";
import { catchDatabaseErrors, type ReplicaEffect } from "./replica-effect.js";
import type { RemoteChanges } from "./remote-changes.js";
import type { Spread } from "./spread.js";
import type { RequestResponder } from "./request-responder.js";

/** The frames about replicated data. `Agent` handles the excluded kinds itself. */
export type ReplicaFrame =
  | Exclude<Frame, { kind: "hello" | "start" | "outlived" | "reach-want" | "reach" | "mark-want" | "mark" | "lapses" }>
  | UnknownFrame;

export interface FrameHandlers {
  /** Applies received data. */
  readonly remoteChanges: RemoteChanges;
  /** Passes new data on to other members. */
  readonly spread: Spread;
  /** Compares versions with peers, and requests the missing ones. */
  readonly reconciliation: Reconciliation;
  /** Answers peers' requests. */
  readonly responder: RequestResponder;
  /** Remembers which tombstones (records of deleted rows) a responding peer has purged. */
  readonly announcements: PurgeAnnouncements;
  readonly merge: Merge;
  /** Decides when to merge. */
  readonly planner: MergePlanner;
  /** Detects that this member's disk is an old copy. */
  readonly diskCheck: StaleDiskCheck;
}

export function routeFrame(handlers: FrameHandlers, from: NodeId, frame: ReplicaFrame, now: Now): ReplicaEffect[] {
  const { remoteChanges, diskCheck, planner } = handlers;
  // A busy member gathers received changes into a batch, which may keep waiting while peers only push new data. Any
  // other frame needs a current database, so apply the batch first.
  const isPush = frame.kind === "changes" || frame.kind === "relay" || frame.kind === "heads";
  const effects = [...(isPush ? [] : remoteChanges.applyGathered(now)), ...dispatch(handlers, from, frame, now)];
  // Handling the frame may have revealed a fork: the peer has different content under the same version numbers.
  if (diskCheck.takeFork()) planner.noteFork(from);
  return effects;
}

function dispatch(handlers: FrameHandlers, from: NodeId, frame: ReplicaFrame, now: Now): ReplicaEffect[] {
  const { remoteChanges, spread, reconciliation, responder, announcements, merge, planner, diskCheck } = handlers;
  // A peer's response to a request for versions takes several frames:
  //
  //   announcement of purged tombstones → `repairing` → `changes` and `empty` → `repaired`
  //
  // The announcement may show that this member has missed a deletion which the peer can no longer send. This member
  // then ignores the response's data, and starts a merge when `repaired` arrives.
  const hasMissedDeletions = announcements.revealsMissedDeletions(from);
  switch (frame.kind) {
    // New data.
    case "changes": // "Apply these transactions."
      return hasMissedDeletions ? [] : remoteChanges.onChanges(from, frame.changes, now);
    case "relay": // "Apply these, and pass them on."
      return [...spread.relay(frame), ...remoteChanges.onChanges(from, frame.changes, now)];
    case "heads": // "These new versions exist."
      return spread.onHeads(from, frame.heads, now);
    case "empty": // "These versions have no rows."
      return hasMissedDeletions ? [] : remoteChanges.onEmpty(frame.empties, now);

    // Anti-entropy.
    case "sum": // "This is a hash of the versions that I have."
      return reconciliation.onSum(from, frame, now);
    case "holdings": // "This is the full list of my versions."
      return catchDatabaseErrors(() => reconciliation.onHoldings(from, frame, now));
    case "recent": // "This is the list for recent writers only."
      return catchDatabaseErrors(() => reconciliation.onRecent(from, frame, now));
    case "holdings-want": // "Send me your list."
      return reconciliation.onHoldingsWant(from, frame);

    // Catching up.
    case "want": // "Send me these versions."
      return responder.respondWithVersions(from, frame.wants);
    case "repairing": // "The versions that you wanted follow."
      if (hasMissedDeletions) return [];
      return catchDatabaseErrors(() => reconciliation.onRepairing(frame.dependencies, now));
    case "repaired": // "That is the end of my response."
      announcements.take(from); // Discards what the peer has said about its purges.
      return [
        ...(hasMissedDeletions ? merge.begin(from, "outdated", now) : []),
        ...reconciliation.onRepaired(from, frame, now),
      ];
    // "These are my hashes of your own transactions." They can reveal that this member's disk is an old copy.
    case "links":
      return catchDatabaseErrors(() => diskCheck.checkOwnHashesAtPeer(frame.links, now));
    // "I have purged these tombstones." The announcement consists of up to three frames.
    case "horizon":
    case "forgotten":
    case "settled":
      return catchDatabaseErrors(() => {
        announcements.onFrame(from, frame);
        return [];
      });

    // Merges.
    case "piece-want": // "Send me a piece of your snapshot."
      return catchDatabaseErrors(() => responder.respondWithPiece(from, frame, now));
    case "piece": // "Here is a piece of mine."
      return catchDatabaseErrors(() => remoteChanges.onSnapshot(from, frame, announcements.take(from), now));
    case "differs": // "Our rows differ, so merge my snapshot."
      planner.onAskedToMerge(from);
      return [];
    case "unknown":
      return [];
  }
}
