/**
 * The inputs that `Agent.handle` accepts and the effects that it returns, as plain data. The agent does no network I/O.
 * A driver (the daemon or the simulator) turns socket and timer events into inputs, and carries out the effects in
 * order. Anything that an effect reports has already been committed.
 *
 * A stream is a connection to another member, and a frame is one message on a stream. Each database writes under an id,
 * its origin, and numbers its transactions as versions.
 */
import type {
  AppError,
  Change,
  ChangedRow,
  NodeId,
  OriginId,
  OwnershipConflict,
  Write,
  WriteOutcome,
} from "@patina/base";
import type { Member, MemberState } from "@patina/membership";
import type { Freshness } from "./freshness/verdict.ts";

/** A stream's id. The agent chooses the ids of outgoing streams, and the driver those of incoming streams. */
export type StreamId = string;

/** The timers that the agent sets with a `wake` effect. The driver returns each in a `wake` input when it fires. */
export type AgentTimer =
  /** Push the local changes that are waiting to be sent. */
  | { readonly kind: "flush" }
  /** Announce the latest version numbers of the writers. */
  | { readonly kind: "heads" }
  /** Request versions that a peer has announced, but that have not arrived. */
  | { readonly kind: "pull" }
  /** Open and close streams to match the member list. */
  | { readonly kind: "update-streams" }
  /** Continue with the next batch of database work. */
  | { readonly kind: "apply" }
  /** Continue building a long response to a peer's request. */
  | { readonly kind: "answer" }
  /** Apply the received changes that were collected to share one transaction. */
  | { readonly kind: "gathered" }
  /** Retry the changes whose timestamps were in the future. */
  | { readonly kind: "due" }
  /** Start a round of anti-entropy, the periodic comparison with a peer. */
  | { readonly kind: "sync" }
  /** Check whether the agent is still alone, now that it has waited long enough for its peers. */
  | { readonly kind: "alone" }
  /** Measure how far this replica lags behind its peers, and open the streams that are waiting to be dialed. */
  | { readonly kind: "marks" }
  /** Close this stream if its greeting has not arrived. */
  | { readonly kind: "greeting"; readonly stream: StreamId }
  | { readonly kind: "redial"; readonly node: NodeId };

export type Input =
  | { readonly kind: "start" }
  /** Whether the global index lists unknown agents in this region. If so, this agent must not found a new cluster. */
  | { readonly kind: "must-join"; readonly mustJoin: boolean }
  | MemberInput
  | RefusedInput
  | {
      readonly kind: "stream-opened";
      readonly stream: StreamId;
      readonly direction: "in" | "out";
      /** The node that the transport has authenticated at the other end, if any. */
      readonly node?: NodeId;
    }
  | { readonly kind: "stream-frame"; readonly stream: StreamId; readonly bytes: Uint8Array }
  /** This many bytes have left the process. */
  | { readonly kind: "stream-flushed"; readonly stream: StreamId; readonly bytes: number }
  /** A stream has closed. If `isRefused`, it never opened, because nothing is listening at the address. */
  | {
      readonly kind: "stream-closed";
      readonly stream: StreamId;
      readonly reason: string;
      readonly isRefused?: boolean;
    }
  | { readonly kind: "wake"; readonly timer: AgentTimer }
  /** Writes that arrived together share one transaction. Each is answered by an `outcome` with its ticket. */
  | { readonly kind: "write"; readonly writes: readonly TicketedWrite[] };

/** News from the failure detector. */
export type MemberInput =
  /** A name lookup has shown that this seed is the node itself. */
  | { readonly kind: "own-seed"; readonly seed: string }
  | { readonly kind: "member"; readonly member: Member; readonly previous: MemberState | undefined }
  /** The failure detector has dropped the node from its member list. */
  | { readonly kind: "forgotten"; readonly node: NodeId }
  /** This host's load has changed. Intervals of periodic work should be multiplied by `factor`, which is normally 1. */
  | { readonly kind: "slowdown"; readonly factor: number }
  /** A member is unfit while its thread lags, or while it keeps dying and returning. */
  | { readonly kind: "fitness"; readonly node: NodeId; readonly isFit: boolean }
  | Silence;

/** A second member has confirmed that a member does not respond, or that confirmation has ended. */
interface Silence {
  readonly kind: "silence";
  readonly node: NodeId;
  readonly isConfirmed: boolean;
}

/**
 * The transport rejected datagrams or streams before they reached the agent. `times` says how many, and `from` is the
 * last sender. `reason` is one of a few fixed values.
 */
export interface RefusedInput {
  readonly kind: "refused";
  readonly transport: "datagram" | "stream";
  readonly from: string;
  readonly reason: string;
  readonly times: number;
}

/** Why the agent closed a stream that the transport had accepted. */
export type StreamFault =
  | "malformed-frame"
  | "no-greeting"
  | "second-greeting"
  | "other-release"
  | "foreign-cluster"
  /** The peer belongs to this cluster, but a restore from backup separates its data from this agent's. */
  | "other-generation"
  /** The node differs from the one in its certificate or the one that was dialed. */
  | "wrong-node"
  /** The other end has this node's own id. */
  | "own-node"
  /** A later process with the same node id is running, or was. */
  | "outlived-start";

/** A write, with the number by which the driver matches it to its `outcome` effect. */
export interface TicketedWrite {
  readonly ticket: number;
  readonly write: Write;
}

export type Effect =
  /** Tells the failure detector that the member is alive, because one of its frames has arrived. */
  | { readonly kind: "heard"; readonly node: NodeId }
  /** Tells the failure detector that the member's stream broke, and that nothing listens at its address any more. */
  | { readonly kind: "unreachable"; readonly node: NodeId }
  | {
      readonly kind: "open-stream";
      readonly stream: StreamId;
      /** The node that must answer. Undefined if any member will do. */
      readonly node: NodeId | undefined;
      readonly address: string;
    }
  | { readonly kind: "send"; readonly stream: StreamId; readonly bytes: Uint8Array }
  | { readonly kind: "close-stream"; readonly stream: StreamId; readonly reason: string }
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: AgentTimer }
  | { readonly kind: "outcome"; readonly ticket: number; readonly outcome: WriteOutcome }
  | { readonly kind: "event"; readonly event: AgentEvent };

/** Why a member merges a snapshot of all of a peer's rows, instead of fetching single versions. */
export type MergeReason =
  /** So many versions are missing that the snapshot is the smaller download. */
  | "behind"
  /** The member has missed a deletion whose tombstone the peer has already purged. */
  | "outdated"
  /** The member needs versions that will never arrive, because their writer is gone. */
  | "lost-writer"
  /** The member and the peer hold the same versions, but have different rows. */
  | "differing";

/** Why a database switches to a new origin id, usually so that it cannot issue a version number twice. */
export type RenewReason =
  /** Its disk was restored from an old copy. */
  | "old-copy"
  /** It has started at another address or in another directory, so it may be a clone. */
  | "moved"
  /** Its peers or the backup store have not confirmed in time that its disk is current. */
  | "unconfirmed"
  /** It has already issued a version number twice. */
  | "forked"
  /** The cluster has evicted its previous id. */
  | "evicted";

/** Events for logs, metrics and subscriptions. The agent itself neither logs nor counts. */
export type AgentEvent =
  | { readonly kind: "member"; readonly member: Member; readonly previous: MemberState | undefined }
  | { readonly kind: "changed"; readonly source: "local" | "remote"; readonly rows: readonly ChangedRow[] }
  /** The database has rejected a peer's change. */
  | { readonly kind: "quarantined"; readonly change: Change; readonly reason: string }
  /** A write lost to another owner's, or two owners claim one row. If `isOurs`, the worker that wrote it must stop. */
  | OwnershipConflict
  /** An origin has issued a version number twice, because its disk was cloned or restored from an old copy. */
  | { readonly kind: "forked"; readonly origin: OriginId; readonly version: number }
  /** Two members hold the same versions but have different rows. They merge their rows next. */
  | { readonly kind: "divergence"; readonly peer: NodeId; readonly ours: string; readonly theirs: string }
  /** This member and the peer have the same versions and rows, for the first time or (`isAgain`) after a divergence. */
  | { readonly kind: "agreed"; readonly peer: NodeId; readonly isAgain: boolean }
  /** An origin's changes must wait, because they are dated too far ahead. Either its clock or this host's is wrong. */
  | { readonly kind: "clock-ahead"; readonly origin: OriginId; readonly aheadMs: number }
  /**
   * This member has caught up with a peer: it holds at least the versions that the peer had when they first compared.
   */
  | { readonly kind: "synced"; readonly peer: NodeId }
  /** The replica has become stale or current, or the set of members with overdue changes is different. */
  | { readonly kind: "freshness"; readonly freshness: Freshness; readonly before: Freshness }
  /**
   * A merge of a peer's snapshot has begun or ended. `removed` counts the rows that were removed here because the peer
   * had deleted them and already purged their tombstones.
   */
  | {
      readonly kind: "merge";
      readonly state: "begun" | "done";
      readonly peer: NodeId;
      readonly reason: MergeReason;
      readonly removed: number;
    }
  /** This member's disk has lost rows, so it has rejected the peer's request for a snapshot. */
  | { readonly kind: "rows-missing"; readonly peer: NodeId }
  /**
   * This member has finished its `lost-writer` merges, and no longer waits for the versions of these origins. `from`
   * says whether `one` peer had all the missing rows, or `all` members had to be merged.
   */
  | { readonly kind: "restituted"; readonly origins: readonly OriginId[]; readonly from: "one" | "all" }
  /** The database issues its next versions under a new id. */
  | { readonly kind: "renewed"; readonly origin: OriginId; readonly reason: RenewReason }
  /**
   * Peers remember a process of this node with a higher `boot` (start number), but that process has exited. The driver
   * must restart this agent with a number above `boot`.
   */
  | { readonly kind: "outlived"; readonly boot: number }
  /** A later process with this node's id is running and has superseded this one. */
  | { readonly kind: "doubled"; readonly boot: number; readonly address: string }
  /** The send queue for this peer is full. Until it drains, the peer gets only version numbers instead of changes. */
  | { readonly kind: "peer-lagging"; readonly peer: NodeId }
  /**
   * This member has exceeded its rate limit for pushing changes, or is within it again. While it is over the limit,
   * peers fetch its changes later, without the rows that have been overwritten in the meantime.
   */
  | { readonly kind: "over-budget"; readonly isOver: boolean }
  /** A member has become fit or unfit. An unfit member is not asked to relay changes. */
  | { readonly kind: "fitness"; readonly node: NodeId; readonly isFit: boolean }
  | Silence
  /**
   * A stream or datagram was rejected. `code` is for metrics, and is absent if the transport has already counted it.
   */
  | { readonly kind: "refused"; readonly from: string; readonly reason: string; readonly code?: StreamFault }
  /** The database accepts no more writes. The driver must stop the process. */
  | { readonly kind: "store-failed"; readonly error: AppError };
