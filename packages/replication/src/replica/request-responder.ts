/**
 * Serves a peer that is catching up, for example after a restart. The peer can make two requests:
 *
 * - `answer`: specific versions, such as "writer A's 5 to 9". Each writer (origin) numbers its transactions, and those
 *   are its versions. A long response is read in steps, between which other work runs. Until then it is a draft.
 * - `piece`: the next piece of a snapshot of all rows.
 *
 * A deleted row leaves a marker (tombstone), which is eventually purged. If version 7's tombstone has been purged, the
 * response cannot include that deletion, so it begins by warning the peer of the purge.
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
   * Responds to a request for versions. All steps are sent together, because each further response would cost the peer
   * two round trips. If the steps run out, the response says that it is incomplete. After a database error, nothing is
   * sent, which is safer than a response that breaks off.
   */
  answer(from: NodeId, wants: readonly OriginRanges[]): ReplicaEffect[] {
    const database = this.#database;
    const { gossip } = this.#config;
    const steps = this.#allowedSteps(from);
    return catchDatabaseErrors(() => this.#readStep(from, new ResponseDraft(database, gossip, wants, steps)));
  }

  #allowedSteps(peer: NodeId): number {
    // Only one draft is kept for each peer, so a second request must be answered at once.
    if (this.#drafts.has(peer)) return 1;
    // If version 9 has overwritten a row of version 5, the response omits that row, and says "you also need 9". This
    // list of dependencies is read at the last step, and must cover the earlier steps too. While this replica is itself
    // waiting for dependencies, the list could shrink between steps.
    const isWaitingForDependencies = !this.#database.isComplete;
    return isWaitingForDependencies ? 1 : this.#config.gossip.repairStepsMax;
  }

  /** Performs the next step of one draft. Drafts take turns. */
  onStepDue(): ReplicaEffect[] {
    const [next] = this.#drafts;
    if (next === undefined) return [];
    const [to, draft] = next;
    this.#drafts.delete(to);
    // A draft is outdated if tombstones were purged since it began, because it might bring a deleted row back at the
    // peer. Its replacement finishes in a single step.
    const freshDraft = (): ResponseDraft => new ResponseDraft(this.#database, this.#config.gossip, draft.wants, 1);
    return catchDatabaseErrors(() => this.#readStep(to, draft.isOutdated ? freshDraft() : draft));
  }

  /** Reads one step of the draft. It sends the response if that is ready, and otherwise schedules the next step. */
  #readStep(to: NodeId, draft: ResponseDraft): ReplicaEffect[] {
    const isReady = draft.readStep();
    if (!isReady) {
      this.#drafts.set(to, draft);
      return [{ kind: "wake", afterMs: 0, timer: { kind: "answer" } }];
    }
    const response = draft.frames();
    const { deletions } = this.#database;
    const lastPurgedByWriter = deletions.forgotten();
    const purged = purgesAffecting(draft.wants, lastPurgedByWriter);
    // `horizon` is the latest timestamp of any purged tombstone.
    const announcement = purged.size === 0 ? [] : purgeFrames(purged, deletions.horizon);
    return [...announcement, ...response].map((frame) => ({ kind: "frame", to, frame }));
  }

  /** Responds with one snapshot piece. Throws `store-failed`, in which case the peer asks again or elsewhere. */
  piece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    return this.#snapshots.sendPiece(to, want, now);
  }

  forgetPeer(peer: NodeId): void {
    this.#drafts.delete(peer);
    this.#snapshots.forgetPeer(peer);
  }
}

/**
 * Keeps the writers whose purged tombstones may be among the wanted versions. A purge up to version 7 affects a request
 * for 5 to 9, but not one for 8 to 9.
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
