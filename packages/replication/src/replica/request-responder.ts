/**
 * Responds to the two requests with which a peer fetches data from this replica. A `want` frame asks for specific
 * versions (transactions), and a `piece-want` frame asks for the next piece of a snapshot of all rows. If this replica
 * has purged tombstones that the peer may need (forgotten deletions), it announces that before the response.
 */
import { type Heads, holdingsWithin, type NodeId, type Now, type OriginId } from "@patina/base";
import { type Frame, NO_CURSOR, type OriginRanges, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { ResponseDraft } from "./response-draft.js";
import { appliedIn, missingDependencies } from "./held.js";
import { event, catchDatabaseErrors, type ReplicaEffect } from "./replica-effect.js";
import type { TombstoneGc } from "./tombstone-gc.js";

/**
 * The last piece that a peer was sent, and this replica's state at that time. The next piece describes only changes.
 */
interface SentPiece {
  readonly number: number;
  readonly revision: number;
  readonly forgotten: Heads;
}

type PieceWant = Extract<Frame, { kind: "piece-want" }>;

export class RequestResponder {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  /** The peers for whose current merge this replica has verified that it has lost no rows. */
  readonly #verifiedPeers = new Set<NodeId>();
  readonly #lastSentPieces = new Map<NodeId, SentPiece>();
  readonly #drafts = new Map<NodeId, ResponseDraft>();
  #pieceCount = 0;

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
  }

  /**
   * Responds to a request for versions. A long response is read in several steps but sent as one, because each further
   * response would cost the peer two round trips. Each peer has at most one such draft. After an error, the peer gets
   * no response, which is safer than a partial one.
   */
  answer(from: NodeId, wants: readonly OriginRanges[]): ReplicaEffect[] {
    const database = this.#database;
    const { gossip } = this.#config;
    // Respond in a single step if the peer already has a draft. The same goes for an incomplete replica, whose
    // dependencies at the last step might not cover the earlier steps.
    const steps = this.#drafts.has(from) || !database.isComplete ? 1 : gossip.repairStepsMax;
    return catchDatabaseErrors(() => this.#readStep(from, new ResponseDraft(database, gossip, wants, steps)));
  }

  /** Performs the next step of one draft. Drafts take turns. */
  onStepDue(): ReplicaEffect[] {
    const [next] = this.#drafts;
    if (next === undefined) return [];
    const [to, draft] = next;
    this.#drafts.delete(to);
    // If tombstones were purged since the draft began, replace it with one that finishes in a single step.
    const freshDraft = (): ResponseDraft => new ResponseDraft(this.#database, this.#config.gossip, draft.wants, 1);
    return catchDatabaseErrors(() => this.#readStep(to, draft.isOutdated ? freshDraft() : draft));
  }

  /** Responds with one snapshot piece. Throws `store-failed`, in which case the peer asks again or elsewhere. */
  piece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    const database = this.#database;
    const { after } = want;
    const previous = this.#pieceToContinue(to, want);
    const announcement = previous === undefined ? this.#announce(to) : [];
    // The peer may treat rows that the snapshot lacks as deleted, so first verify that the disk has not lost any.
    const isUnchecked = announcement.length > 0 && !this.#verifiedPeers.has(to);
    if (isUnchecked && !database.merges.hasAllRows()) return [event({ kind: "rows-missing", peer: to })];
    const { snapshotBytes } = this.#config.gossip;
    // An empty cursor stands for the start of the snapshot in `after`, and for its end in `next`.
    const { changes, next = NO_CURSOR } = database.snapshot(after.length === 0 ? undefined : after, snapshotBytes);
    if (next.length === 0) this.#forgetReader(to);
    else if (isUnchecked) this.#verifiedPeers.add(to);
    this.#tombstoneGc.noteRead(to, next.length === 0, now);
    const piece = { ...this.#stateSince(previous), changes, after, next };
    const number = ++this.#pieceCount;
    if (next.length > 0)
      this.#lastSentPieces.set(to, {
        number,
        revision: database.held.revision,
        forgotten: database.deletions.forgotten(),
      });
    const frame = { kind: "piece", number, previous: previous?.number ?? 0, ...piece } as const;
    return [...announcement, { kind: "frame", to, frame }];
  }

  forgetPeer(peer: NodeId): void {
    this.#drafts.delete(peer);
    this.#forgetReader(peer);
  }

  #forgetReader(peer: NodeId): void {
    this.#verifiedPeers.delete(peer);
    this.#lastSentPieces.delete(peer);
  }

  /** The last piece, if the peer has merged it and its announcements still hold. */
  #pieceToContinue(peer: NodeId, want: PieceWant): SentPiece | undefined {
    const sent = this.#lastSentPieces.get(peer);
    if (sent?.number !== want.previous) return undefined;
    // `forgotten` returns the same map object until more tombstones are purged.
    return sent.forgotten === this.#database.deletions.forgotten() ? sent : undefined;
  }

  /**
   * The state to send with a piece. Without a previous piece, that is all holdings and dependencies. A continuation has
   * no holdings, and lists only the dependencies that have changed or are missing here.
   */
  #stateSince(previous: SentPiece | undefined): Pick<SnapshotPiece, "holdings" | "dependencies"> {
    const database = this.#database;
    if (previous === undefined) {
      const holdings = holdingsWithin(appliedIn(database), this.#config.gossip.spansMax);
      return { holdings, dependencies: database.dependencies() };
    }
    const heads = database.held
      .changedSince(previous.revision)
      .map((it) => [it, database.held.get(it)?.head ?? 0] as const);
    return { holdings: new Map(), dependencies: new Map([...heads, ...missingDependencies(database)]) };
  }

  /**
   * Returns the frames that announce purged tombstones before a response to `wants`, or before a snapshot piece if
   * `wants` is undefined. Throws `store-failed`.
   */
  #announce(to: NodeId, wants?: readonly OriginRanges[]): ReplicaEffect[] {
    const { deletions } = this.#database;
    const heads = wants === undefined ? deletions.forgotten() : forgottenAmong(wants, deletions.forgotten());
    if (heads.size === 0) return [];
    const frames: Frame[] = [
      { kind: "horizon", stamp: deletions.horizon, applied: new Map() },
      { kind: "forgotten", heads, copy: undefined },
    ];
    if (wants === undefined) frames.push({ kind: "settled", heads: deletions.settled() });
    return frames.map((frame) => ({ kind: "frame", to, frame }));
  }

  /** Reads one step of the draft. It sends the response if that is ready, and otherwise schedules the next step. */
  #readStep(to: NodeId, draft: ResponseDraft): ReplicaEffect[] {
    if (draft.readStep()) {
      const frames = draft.frames().map((frame): ReplicaEffect => ({ kind: "frame", to, frame }));
      return [...this.#announce(to, draft.wants), ...frames];
    }
    this.#drafts.set(to, draft);
    return [{ kind: "wake", afterMs: 0, timer: { kind: "answer" } }];
  }
}

/** The entries of `forgotten` that affect a request, because the lowest wanted version is among the purged ones. */
function forgottenAmong(wants: readonly OriginRanges[], forgotten: Heads): Heads {
  const heads = new Map<OriginId, number>();
  for (const { origin, versions } of wants) {
    const version = forgotten.get(origin) ?? 0;
    if ((versions.spans[0]?.[0] ?? Infinity) <= version) heads.set(origin, version);
  }
  return heads;
}
