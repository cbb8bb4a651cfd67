/**
 * Serves a peer that is catching up, for example after a restart. Each writer (origin) numbers its transactions, which
 * are called versions. The peer requests either specific versions, such as "writer A's 5 to 9", or the next piece of a
 * snapshot of all rows.
 *
 * Reading many versions would block the thread, so the response is drafted in short steps, and sent after the last one.
 */
import type { Heads, NodeId, Now, OriginId } from "@patina/base";
import type { OriginRanges } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { purgeFrames } from "./purge-announcements.js";
import { catchDatabaseErrors, type ReplicaEffect } from "./replica-effect.js";
import { ResponseDraft } from "./response-draft.js";
import { type PieceWant, SnapshotSender } from "./snapshot-sender.js";
import type { TombstoneGc } from "./tombstone-gc.js";

/** The step limit for a response that must be sent at once. */
const SINGLE_STEP = 1;

export class RequestResponder {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** The unfinished responses to requests for versions, in the order in which they get their next step. */
  readonly #drafts = new Map<NodeId, ResponseDraft>();
  readonly #snapshots: SnapshotSender;

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#snapshots = new SnapshotSender(database, config, tombstoneGc);
  }

  /**
   * Starts the response to a request for versions. All steps contribute to a single response, because each further
   * response would cost the peer two round trips. After a database error, the peer gets nothing rather than a fragment.
   */
  respondWithVersions(from: NodeId, wants: readonly OriginRanges[]): ReplicaEffect[] {
    const database = this.#database;
    const { gossip } = this.#config;
    const steps = this.#allowedSteps(from);
    return catchDatabaseErrors(() => this.#readStep(from, new ResponseDraft(database, gossip, wants, steps)));
  }

  /** Returns how many steps a draft may take. After that, it is sent as it is, and marked as incomplete if need be. */
  #allowedSteps(peer: NodeId): number {
    // Only one draft is kept for each peer, so a second request must be answered at once.
    if (this.#drafts.has(peer)) return SINGLE_STEP;
    // Suppose that this replica got version 5 without a row that version 9 overwrites, and is still waiting for 9. A
    // response with version 5 must warn the peer: "You also need 9." Such warnings are built in the last step. If this
    // replica gave up waiting for 9 between two steps, the warning would be lost, so read everything in one step.
    if (!this.#database.isComplete) return SINGLE_STEP;
    return this.#config.gossip.repairStepsMax;
  }

  /** Performs the next step of one draft. Drafts take turns. */
  onStepDue(): ReplicaEffect[] {
    const [next] = this.#drafts;
    if (next === undefined) return [];
    const [to, draft] = next;
    this.#drafts.delete(to);
    return catchDatabaseErrors(() => {
      if (!draft.isOutdated) return this.#readStep(to, draft);
      // A row in the draft may since have been deleted, and its tombstone purged. The peer would keep that row for
      // ever, so start a new draft.
      return this.#readStep(to, new ResponseDraft(this.#database, this.#config.gossip, draft.wants, SINGLE_STEP));
    });
  }

  /** Reads one step of the draft. It sends the response if that is ready, and otherwise schedules the next step. */
  #readStep(to: NodeId, draft: ResponseDraft): ReplicaEffect[] {
    const isReady = draft.readStep();
    if (!isReady) {
      this.#drafts.set(to, draft);
      return [{ kind: "wake", afterMs: 0, timer: { kind: "answer" } }];
    }
    const response = draft.frames();
    // The response cannot include a deletion whose tombstone has been purged, so it begins by announcing such purges.
    const { deletions } = this.#database;
    const lastPurgedByWriter = deletions.latestPurgedVersions();
    const purged = purgesAffecting(draft.wants, lastPurgedByWriter);
    // `horizon` is the latest timestamp of any purged tombstone.
    const announcement = purged.size === 0 ? [] : purgeFrames(purged, deletions.horizon);
    return [...announcement, ...response].map((frame) => ({ kind: "frame", to, frame }));
  }

  /** Responds with one snapshot piece. Throws `store-failed`, in which case the peer asks again or elsewhere. */
  respondWithPiece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    return this.#snapshots.sendPiece(to, want, now);
  }

  forgetPeer(peer: NodeId): void {
    this.#drafts.delete(peer);
    this.#snapshots.forgetPeer(peer);
  }
}

/**
 * Returns the purges that may have removed tombstones from the wanted versions. A purge up to version 7 affects a
 * request for 5 to 9, but not a request for 8 to 9.
 */
function purgesAffecting(wants: readonly OriginRanges[], lastPurgedByWriter: Heads): Heads {
  const affecting = new Map<OriginId, number>();
  for (const { origin, versions } of wants) {
    const lastPurged = lastPurgedByWriter.get(origin) ?? 0;
    const lowestWanted = versions.spans[0]?.[0];
    if (lowestWanted !== undefined && lowestWanted <= lastPurged) affecting.set(origin, lastPurged);
  }
  return affecting;
}
