/**
 * The types of the frames that members exchange on replication streams. A frame is a type byte and a body, and the
 * transport preserves frame boundaries. Types from 128 on are optional: a member ignores those that it does not know,
 * so newer releases can add more.
 *
 * An origin is a database that writes, and a version is the number of one of its transactions. `Heads` gives one latest
 * version for each origin. A frame named `x-want` requests an `x`. PROTOCOL.md has the details and the limits.
 */
import type { Change, ClusterId, Heads, Holdings, NodeId, OriginId, Ranges } from "@patina/base";
import type { ProtocolRange } from "./protocol-range.js";
import type { PurgeFrame } from "./purge-frames.js";
import type { ComparisonFrame, PushFrame } from "./sync-frames.js";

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
   * The reported versions are on disk and would survive a power loss. Peers purge tombstones only after such reports.
   */
  readonly isDurable: boolean;
}

/** A request, followed by the parts of its response. The rows themselves travel in `changes` frames. */
type RepairFrame =
  | { readonly kind: "want"; readonly wants: readonly OriginRanges[] }
  /**
   * Begins the response. If version 9 has overwritten a row of version 5, then 5 is sent without that row, and the
   * receiver needs 9 too. `dependencies` gives the latest versions that it may need for this reason.
   */
  | { readonly kind: "repairing"; readonly dependencies: Heads }
  /** Lists the requested versions whose rows have all been overwritten. */
  | { readonly kind: "empty"; readonly empties: readonly OriginRanges[] }
  /** Ends the response. The requester then reports its own versions, so that the peer can fetch what it lacks. */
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
       * To save space, a piece can omit what an earlier piece has delivered: the `holdings`, the unchanged
       * `dependencies` and the `PurgeFrame`s. This is the number of that earlier piece, or 0 if nothing is omitted.
       */
      readonly previous: number;
    })
  /** Asks the receiver to fetch a snapshot, because the sender has rows that its versions do not account for. */
  | { readonly kind: "differs" };

/** One piece of a snapshot of all of a member's rows. */
export interface SnapshotPiece {
  /** The cursor from the request, which lets the receiver tell the expected piece from a late one. */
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
  /** Follows the greeting. It hashes the receiver's own writes as the sender has them, so that the two can compare. */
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

/** `chain` is a running hash of an origin's history up to `version`, with which two members can compare histories. */
export interface OriginLink {
  readonly origin: OriginId;
  readonly version: number;
  readonly chain: bigint;
}

/**
 * A mark says, for example, "my latest version is 42". The requester is behind until it has that version too. `stamp`
 * is the time of the request, which the responses echo.
 */
type LagFrame =
  /** Requests the receiver's own mark, and those that it has of `nodes`. */
  | { readonly kind: "mark-want"; readonly stamp: number; readonly nodes: readonly NodeId[] }
  | {
      readonly kind: "mark";
      readonly stamp: number;
      readonly marks: readonly FreshnessMark[];
      /** The sender's replica may be missing changes. */
      readonly isStale: boolean;
      /** The sender is unable to catch up, and the fault is probably on its own side. */
      readonly isStuck: boolean;
      /** Some origins for which the sender has just got new versions. */
      readonly heads: Heads;
      /** Piggybacked on the mark: the registrars that have stopped, if the sender cannot write that to its database. */
      readonly lapses: LapseReport;
    }
  /** Follows a `mark` in a large cluster, to pass on the `lapses` of other members. */
  | { readonly kind: "lapses"; readonly stamp: number; readonly lapses: readonly ForwardedLapse[] };

/** Says that the sender holds an origin's versions up to `head`, which was the latest version at most `ageMs` ago. */
export interface FreshnessMark {
  readonly origin: OriginId;
  readonly head: number;
  readonly ageMs: number;
  /** The sender has since asked the origin's node again, and is still waiting for the response or its versions. */
  readonly isLate?: true;
}

/**
 * The programs that register machines (Patina's registrars and users' schedulers) hold a lease at their agent. A lapse
 * is a lease that has expired, but whose expiry the agent could not write to its database, for example on a full disk.
 */
export interface LapseReport {
  /** One bit for each of the three registrars, and a fourth for all schedulers together. */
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

/** An optional frame of a newer release. */
export interface UnknownFrame {
  readonly kind: "unknown";
}
