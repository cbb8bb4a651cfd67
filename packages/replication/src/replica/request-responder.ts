/**
 * Responds to the two requests with which a peer fetches data from this replica. A `want` frame asks for specific
 * versions (transactions), and a `piece-want` frame asks for the next piece of a snapshot of all rows. If this replica
 * has purged tombstones that the peer may need (forgotten deletions), it announces that before the response.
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
   * Responds to a request for versions. A long response is read in several steps but sent as one, because each further
   * response would cost the peer two round trips. Until then it is a _draft_, and each peer has at most one. After an
   * error, the peer gets no response, which is safer than a partial one.
   */
  answer(from: NodeId, wants: readonly OriginRanges[]): ReplicaEffect[] {
    const database = this.#database;
    const { gossip } = this.#config;
    // A response omits overwritten rows, and lists the versions that may have overwritten them. That list is taken at
    // the last step. Only in a complete replica does it never shrink, so that it also covers the earlier steps.
    const mayKeepDraft = !this.#drafts.has(from) && database.isComplete;
    const steps = mayKeepDraft ? gossip.repairStepsMax : 1;
    return catchDatabaseErrors(() => this.#readStep(from, new ResponseDraft(database, gossip, wants, steps)));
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
    const purged = forgottenAmong(draft.wants, deletions.forgotten());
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
 * `forgotten` has each writer's (origin's) latest version with a purged tombstone. Returns the entries for which the
 * peer wants that version or an earlier one.
 */
function forgottenAmong(wants: readonly OriginRanges[], forgotten: Heads): Heads {
  const heads = new Map<OriginId, number>();
  for (const { origin, versions } of wants) {
    const version = forgotten.get(origin) ?? 0;
    const lowestWanted = versions.spans[0]?.[0];
    if (lowestWanted !== undefined && lowestWanted <= version) heads.set(origin, version);
  }
  return heads;
}
