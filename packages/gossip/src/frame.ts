/**
 * The messages (frames) with which the members of a cluster replicate their database. PROTOCOL.md has the encoding.
 *
 * Each member's database is an "origin", and numbers its own transactions as "versions". A member pushes each new
 * version to its peers. Pushes can get lost, so members also compare their versions, and fetch those that they lack.
 * A member that is too far behind copies a snapshot of all rows instead.
 *
 * `Heads` gives the latest version of each origin. A frame named `x-want` requests a frame `x`.
 */
import type { Change, ClusterId, Heads, Holdings, NodeId, OriginId, Ranges } from "@patina/base";
import type { ProtocolRange } from "./protocol-range.ts";
import type { PurgeFrame } from "./purge-frames.ts";
import type { ComparisonFrame, PushFrame } from "./sync-frames.ts";

export type Frame =
  | PushFrame // Spreads new writes. Rows travel in its `changes` frames.
  | PurgeFrame // Describes deletions that are too old to be sent.
  | (ComparisonFrame & Report) // Finds the versions that a member has missed.
  | RepairFrame // Fetches those versions.
  | SnapshotFrame // Copies all rows, if fetching versions is not enough.
  | ConnectionFrame // Opens a stream, and tells which processes are reachable.
  | LagFrame; // Measures how far a replica is behind.

/** The flags of the frames in which a member reports its versions. */
export interface Report {
  readonly isReply: boolean;
  /**
   * The reported versions are on disk, and would survive a power loss. Peers keep their record of a deleted row until
   * they have such a report.
   */
  readonly isDurable: boolean;
}

/** A request for missed versions (`want`), and the parts of its response. The rows travel in `changes` frames. */
type RepairFrame =
  | { readonly kind: "want"; readonly wants: readonly OriginRanges[] }
  /**
   * Begins the response. If version 9 has overwritten a row of version 5, then version 5 is sent without that row, so
   * the requester needs version 9 too. `dependencies` gives the latest versions that may be needed for this reason.
   */
  | { readonly kind: "repairing"; readonly dependencies: Heads }
  /** Lists the requested versions whose rows have all been overwritten. */
  | { readonly kind: "empty"; readonly empties: readonly OriginRanges[] }
  /** Ends the response. The requester then reports its own versions, so that the responder can catch up in turn. */
  | { readonly kind: "repaired"; readonly isComplete: boolean };

/** A set of one origin's versions, which are either requested or known to be empty. */
export interface OriginRanges {
  readonly origin: OriginId;
  readonly versions: Ranges;
}

/** A snapshot is fetched in numbered pieces, which the receiver merges into its own rows. */
type SnapshotFrame =
  | {
      readonly kind: "piece-want";
      /** A cursor that says where to continue. */
      readonly after: Uint8Array;
      /** The number of the last piece that the requester has merged, or 0. */
      readonly previous: number;
    }
  | (SnapshotPiece & {
      readonly kind: "piece";
      readonly number: number;
      /**
       * 0 if this piece stands alone. Otherwise it saves space by leaving out the metadata that came with piece number
       * `previous`: the `holdings`, the unchanged `dependencies` and the `PurgeFrame`s.
       */
      readonly previous: number;
    })
  /** Asks the receiver to fetch a snapshot, because the sender has rows that its versions do not account for. */
  | { readonly kind: "differs" };

/** One piece of a snapshot of all of a member's rows. */
export interface SnapshotPiece {
  /** The cursor from the request. The receiver uses it to recognise a late response to an earlier request. */
  readonly after: Uint8Array;
  /** The versions that the sender holds and has applied right now. */
  readonly holdings: Holdings;
  /** As in `repairing`: the latest versions that may have overwritten rows of the versions in `holdings`. */
  readonly dependencies: Heads;
  /** Rows grouped by the version that wrote them. Other rows of the same version may be in another piece. */
  readonly changes: readonly Change[];
  /** The cursor for requesting the next piece; empty after the last one. */
  readonly next: Uint8Array;
}

type ConnectionFrame =
  /** Each side sends this first. No other frame is read before it. */
  | { readonly kind: "hello"; readonly protocol: ProtocolRange; readonly cluster: ClusterId; readonly node: NodeId }
  /** Follows each `hello`, and identifies the sender's process. */
  | ({ readonly kind: "start" } & ProcessStart)
  /** Follows the greeting, with hashes of the receiver's writes. The receiver checks them against its own history. */
  | { readonly kind: "links"; readonly links: readonly OriginLink[] }
  /**
   * "I am ignoring you, because a newer process has your node id." `isThere` is true if that process is connected to
   * the sender, and false if the sender believes that it is gone.
   */
  | ({ readonly kind: "outlived"; readonly isThere: boolean } & ProcessStart)
  /** Asks whether the receiver has streams to these nodes. */
  | { readonly kind: "reach-want"; readonly nodes: readonly NodeId[] }
  | { readonly kind: "reach"; readonly reached: readonly NodeId[]; readonly unreached: readonly NodeId[] };

/** Identifies one start of a node's process. The start with the greater boot number takes precedence. */
export interface ProcessStart {
  readonly boot: number;
  /** The address at which the process can be reached. */
  readonly address: string;
}

/** A running hash (`chain`) of an origin's writes up to `version`. Equal hashes mean equal histories. */
export interface OriginLink {
  readonly origin: OriginId;
  readonly version: number;
  readonly chain: bigint;
}

/**
 * The frames that measure lag. A member asks a peer for a mark, such as "my latest version is 42", and is behind until
 * it has version 42 too. `stamp` is the time of the request, which the responses echo.
 *
 * The responses also carry news that is unrelated to lag. Each program that registers machines holds a lease at its
 * agent. If a lease expires while the agent cannot write, for example because its disk is full, replication cannot
 * spread that fact. The agent reports it here instead, as a "lapse".
 */
type LagFrame =
  /** Requests the receiver's own mark, and the marks that the receiver has collected from `nodes`. */
  | { readonly kind: "mark-want"; readonly stamp: number; readonly nodes: readonly NodeId[] }
  | {
      readonly kind: "mark";
      readonly stamp: number;
      readonly marks: readonly FreshnessMark[];
      /** The sender's replica may be missing changes. */
      readonly isStale: boolean;
      /** The sender leaves publishing to other members, for example because its disk is full. */
      readonly isUnfitToPublish: boolean;
      /** The latest versions of some origins from which the sender has just received changes. */
      readonly heads: Heads;
      readonly lapses: LapseReport;
    }
  /** Follows a `mark` in a large cluster, to pass on the `lapses` of other members. */
  | { readonly kind: "lapses"; readonly stamp: number; readonly lapses: readonly ForwardedLapse[] };

/** A mark: the origin's latest version was `head` at most `ageMs` ago, and the sender has all versions up to `head`. */
export interface FreshnessMark {
  readonly origin: OriginId;
  readonly head: number;
  readonly ageMs: number;
  /** The sender has requested a newer mark from the origin, and is still waiting for that mark or its versions. */
  readonly isLate?: true;
}

/** The expired leases that an agent could not record in its database. */
export interface LapseReport {
  /** The lapsed leases: one bit each for the Docker, file and Consul registrars, and one bit for all schedulers. */
  readonly leases: number;
  /** The sender has just started, so expiries that it reported before the restart may still apply. */
  readonly isPartial: boolean;
}

/** The `leases` bits that another member reported `ageMs` ago. */
export interface ForwardedLapse {
  readonly node: NodeId;
  readonly leases: number;
  readonly ageMs: number;
}

/** A frame of a newer release, which the receiver ignores. Only frames with a type byte from 128 on may be ignored. */
export interface UnknownFrame {
  readonly kind: "unknown";
}
