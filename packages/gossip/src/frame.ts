/**
 * The types of the frames that members exchange on replication streams. A frame is a type byte and a body, and the
 * transport preserves frame boundaries. Types from 128 on are optional: a member ignores those that it does not know,
 * so newer releases can add more.
 *
 * An origin is a database that writes, a version is the number of one of its transactions, and its head is its latest
 * version. A member's holdings, or version vector, list the versions that it has of each origin. PROTOCOL.md has the
 * details and the limits.
 */
import type { Change, ClusterId, Heads, Hlc, Holdings, NodeId, OriginId, Ranges } from "@patina/base";
import type { Interval } from "./groups.js";
import type { ProtocolRange } from "./protocol-range.js";

/** Each group of frames is one conversation between two members. */
export type Frame =
  GreetingFrame | PushFrame | ComparisonFrame | RepairFrame | SnapshotFrame | PurgeFrame | PresenceFrame | LagFrame;

/**
 * Opens a stream. A generation is a cluster's lifetime between two restores.
 *
 *   hello ──►           names the cluster, generation and node; no other frame is read before it
 *   ◄── hello
 *   start ──►           follows each hello, with the boot number and address of the sender's process
 *   links ──►           follows the greeting, with the sender's hash of the receiver's own version history
 */
type GreetingFrame =
  | { readonly kind: "hello"; readonly protocol: ProtocolRange; readonly cluster: ClusterId; readonly node: NodeId }
  | ({ readonly kind: "start" } & ProcessStart)
  | { readonly kind: "links"; readonly links: readonly OriginLink[] };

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
 * Spreads new writes without being asked.
 *
 *   changes ──►         pushed changes, or part of the response to a want
 *   relay ──►           pushed changes, to be forwarded to the members within an interval of the hash space
 *   heads ──►           the latest version of each origin that the sender holds
 */
type PushFrame =
  | { readonly kind: "changes"; readonly changes: readonly Change[] }
  | { readonly kind: "relay"; readonly interval: Interval; readonly changes: readonly Change[] }
  | { readonly kind: "heads"; readonly heads: Heads };

/**
 * Finds the versions that a member has missed.
 *
 *   sum ──►             starts a comparison, with a hash of the sender's version vector and a digest of its rows
 *   ◄── sum             if the hashes are equal: the digests must be equal, too
 *   ◄── holdings        otherwise: the whole version vector
 *   ◄── recent          or only the origins that have changed recently, and a hash of the others
 *   holdings-want ──►   requests the whole version vector, if that hash differs too
 */
type ComparisonFrame =
  | ({ readonly kind: "sum"; readonly holdingsHash: string; readonly digest: string } & Report)
  | ({ readonly kind: "holdings"; readonly holdings: Holdings } & Report)
  /** `restHash` covers all origins that `holdings` does not name. */
  | ({ readonly kind: "recent"; readonly holdings: Holdings; readonly restHash: string } & Report)
  /** Requests a full `holdings` frame in place of a `recent` frame that had these flags. */
  | ({ readonly kind: "holdings-want" } & Report);

/**
 * Fetches the missed versions. If version 9 has overwritten a row of version 5, then version 5 is sent without that
 * row. It "depends on" version 9, because the receiver lacks the row until that version arrives too.
 *
 *   want ──►            requests versions
 *   ◄── repairing       lists the versions that the following rows may depend on
 *   ◄── changes
 *   ◄── empty           lists requested versions whose rows have all been overwritten
 *   ◄── repaired        ends the response
 *   holdings ──►        lets the peer request what it lacks in turn
 */
type RepairFrame =
  | { readonly kind: "want"; readonly wants: readonly OriginRanges[] }
  | { readonly kind: "repairing"; readonly dependencies: Heads }
  | { readonly kind: "empty"; readonly empties: readonly OriginRanges[] }
  | { readonly kind: "repaired"; readonly isComplete: boolean };

/** The flags of the frames in which a member reports its versions. */
export interface Report {
  readonly isReply: boolean;
  /**
   * The reported versions are on disk and would survive a power loss. Peers purge tombstones only after such reports.
   */
  readonly isDurable: boolean;
}

/** A set of one origin's versions, which are either requested or known to be empty. */
export interface OriginRanges {
  readonly origin: OriginId;
  readonly versions: Ranges;
}

/**
 * Copies all of a member's rows, if fetching versions is not enough.
 *
 *   piece-want ──►      requests the next piece of a snapshot of all rows, in order to merge them
 *   ◄── piece
 *   differs ──►         asks the receiver to merge the sender's rows, because versions do not account for them all
 */
type SnapshotFrame =
  /** `previous` is the number of the last piece that the sender has merged, or 0. */
  | { readonly kind: "piece-want"; readonly after: Uint8Array; readonly previous: number }
  /**
   * If `previous` is above 0, this piece omits what was sent with the piece of that number: the holdings, the unchanged
   * dependencies, and the `PurgeFrame`s.
   */
  | ({ readonly kind: "piece"; readonly number: number; readonly previous: number } & SnapshotPiece)
  | { readonly kind: "differs" };

/** One piece of a snapshot of all of a member's rows. */
export interface SnapshotPiece {
  /** The cursor from the request, which lets the receiver tell the expected piece from a late one. */
  readonly after: Uint8Array;
  /** The versions that the sender holds and has applied right now. */
  readonly holdings: Holdings;
  /** For each origin, the latest version that the sender's rows may depend on. */
  readonly dependencies: Heads;
  /** Rows grouped by the version that wrote them. Other rows of the same version may be in another piece. */
  readonly changes: readonly Change[];
  /** The cursor for requesting the next piece; empty after the last one. */
  readonly next: Uint8Array;
}

/**
 * Describes deletions that the sender can no longer send. A tombstone records a row's deletion, and is purged once
 * all members have it.
 *
 *   ◄── horizon         before a response: the latest timestamp of a tombstone that the sender has purged
 *   ◄── forgotten       before a response: the versions whose tombstones the sender has purged
 *   ◄── settled         before a piece: the versions that the sender held in full when it purged them
 */
type PurgeFrame =
  /** `applied` is unused and empty, but remains part of the encoding. */
  | { readonly kind: "horizon"; readonly stamp: Hlc; readonly applied: Heads }
  /** `copy` is unused. It remains part of the encoding, and agents of 0.4.0 still set it. */
  | { readonly kind: "forgotten"; readonly heads: Heads; readonly copy: OriginId | undefined }
  | { readonly kind: "settled"; readonly heads: Heads };

/**
 * Tells which processes are running and reachable.
 *
 *   ◄── outlived        a later process has the receiver's node id, so the receiver's frames are now ignored
 *   reach-want ──►      asks whether the receiver has streams to these nodes
 *   ◄── reach
 */
type PresenceFrame =
  /** `isThere` is true if the later process is connected to the sender, and false if the sender believes it is gone. */
  | ({ readonly kind: "outlived"; readonly isThere: boolean } & ProcessStart)
  | { readonly kind: "reach-want"; readonly nodes: readonly NodeId[] }
  | { readonly kind: "reach"; readonly reached: readonly NodeId[]; readonly unreached: readonly NodeId[] };

/**
 * Measures how far a replica is behind, and passes on expired leases (see `LapseReport`).
 *
 *   mark-want ──►       asks for the receiver's latest version, to measure the sender's replication lag
 *   ◄── mark
 *   ◄── lapses          in a large cluster: expired leases that other members have reported
 */
type LagFrame =
  /** `stamp` is the sender's time, which the response echoes. `nodes` are further members whose marks are requested. */
  | { readonly kind: "mark-want"; readonly stamp: number; readonly nodes: readonly NodeId[] }
  /**
   * The flags describe the sender's replica. `heads` lists some origins for which the sender has just got new versions.
   */
  | {
      readonly kind: "mark";
      readonly stamp: number;
      readonly isStale: boolean;
      readonly isStuck: boolean;
      readonly lapses: LapseReport;
      readonly marks: readonly FreshnessMark[];
      readonly heads: Heads;
    }
  /** Follows a `mark` in a large cluster, to pass on other members' reports of expired leases. */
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
