/**
 * Frames that members exchange on a stream: a type byte and a body. The transport keeps frame boundaries. Types from
 * 128 on are optional: a member ignores those it does not know, so newer releases can add some. PROTOCOL.md defines all
 * terms and limits.
 *
 *   hello ──►           greeting: cluster, generation and node. Nothing is read before it
 *   ◄── hello
 *   start ──►           after each hello: start number and address of the sender's process
 *   links ──►           after each greeting: hash chain of the receiver's versions, as the sender knows it
 *
 *   changes ──►         pushed changes, or the answer to a want
 *   relay ──►           pushed changes, to be forwarded to the members within an interval of the hash space
 *   heads ──►           the latest version of each origin that the sender holds
 *
 *   sum ──►             a round of anti-entropy: hash of the sender's version vector, and digest of its rows
 *   ◄── sum             if the hashes are equal: the digests must be equal, too
 *   ◄── holdings        otherwise: the whole version vector
 *   ◄── recent          or only its origins that have changed lately, and a hash of the others (protocol 2)
 *   holdings-want ──►   the others differ, too
 *   want ──►            requests versions
 *   ◄── repairing       the following rows may depend on versions up to these
 *   ◄── changes, empty, repaired
 *   holdings ──►        so that the peer can request what it lacks
 *
 *   snapshot-want ──►   requests a piece of all rows, to merge them
 *   ◄── snapshot
 *   piece-want ──►      the same in protocol 2, where a piece does not repeat what the previous one has said
 *   ◄── piece
 *   differs ──►         asks the receiver to merge the sender's rows, which its versions do not explain
 *
 *   ◄── horizon         before an answer: the latest timestamp of a deletion that the sender has forgotten
 *   ◄── forgotten       before an answer: the versions whose deletions the sender has forgotten
 *   ◄── settled         before a piece: the versions that these deletions may have removed rows of
 *
 *   ◄── outlived        a later process runs with the receiver's node id: its frames are no longer read
 *   reach-want ──►      asks whether the receiver has streams to these nodes
 *   ◄── reach
 *
 *   mark-want ──►       asks for the receiver's latest version, to measure how current the sender's copy is (protocol 3)
 *   ◄── mark
 */
import type { Change, ClusterId, Heads, Hlc, Holdings, NodeId, OriginId, Ranges } from "@patina/base";
import type { Interval } from "./groups.js";
import type { ProtocolRange } from "./protocol-range.js";

/** Versions of an origin: requested, or known to be empty. */
export interface OriginRanges {
  readonly origin: OriginId;
  readonly versions: Ranges;
}

/** The value of an origin's hash chain at one version. */
export interface OriginLink {
  readonly origin: OriginId;
  readonly version: number;
  readonly chain: bigint;
}

/** Flags of a member's report of what it holds. */
export interface Report {
  readonly isReply: boolean;
  /**
   * The reported versions are on disk and survive a power loss. Only then may others forget tombstones because of them.
   */
  readonly isDurable: boolean;
}

/** One start of a node's process. The start with the greater boot number counts. */
export interface Start {
  readonly boot: number;
  /** The address at which the process can be reached. */
  readonly address: string;
}

/** A part of a member's rows. */
export interface SnapshotPiece {
  /** The requested start cursor. It tells a late answer from the expected one. */
  readonly after: Uint8Array;
  /** The versions that the sender holds and has applied right now. */
  readonly holdings: Holdings;
  readonly dependencies: Heads;
  /** Rows grouped by the version that wrote them. Other rows of the same version may be in another piece. */
  readonly changes: readonly Change[];
  /** The cursor for requesting the next piece; empty after the last one. */
  readonly next: Uint8Array;
}

/** The sender holds an origin up to `head`, which was that origin's latest version `ageMs` ago or less. */
export interface Mark {
  readonly origin: OriginId;
  readonly head: number;
  readonly ageMs: number;
  /** The sender has asked that member since, in vain. */
  readonly isLate?: true;
}

export type Frame =
  | { readonly kind: "hello"; readonly protocol: ProtocolRange; readonly cluster: ClusterId; readonly node: NodeId }
  | { readonly kind: "changes"; readonly changes: readonly Change[] }
  | ({ readonly kind: "sum"; readonly holdingsHash: string; readonly digest: string } & Report)
  | ({ readonly kind: "holdings"; readonly holdings: Holdings } & Report)
  /** `restHash` covers all origins that `holdings` does not name. */
  | ({ readonly kind: "recent"; readonly holdings: Holdings; readonly restHash: string } & Report)
  /** Requests the `holdings` for a `recent` with these flags. */
  | ({ readonly kind: "holdings-want" } & Report)
  /** `previous` is the number of the last piece that the sender has merged, or 0. */
  | { readonly kind: "piece-want"; readonly after: Uint8Array; readonly previous: number }
  /**
   * With a `previous` above 0, the holdings and announcements of that piece still hold and are left out, and `dependencies`
   * has only the origins that have changed since.
   */
  | ({ readonly kind: "piece"; readonly number: number; readonly previous: number } & SnapshotPiece)
  | { readonly kind: "want"; readonly wants: readonly OriginRanges[] }
  | { readonly kind: "empty"; readonly empties: readonly OriginRanges[] }
  | { readonly kind: "repaired"; readonly isComplete: boolean }
  | { readonly kind: "repairing"; readonly dependencies: Heads }
  | { readonly kind: "relay"; readonly interval: Interval; readonly changes: readonly Change[] }
  | { readonly kind: "heads"; readonly heads: Heads }
  | ({ readonly kind: "start" } & Start)
  /** `isThere`: the later process has a stream to the sender right now. Otherwise the sender believes it gone. */
  | ({ readonly kind: "outlived"; readonly isThere: boolean } & Start)
  /** `copy` is unused. It keeps its place in the bytes, and agents of 0.4.0 still fill it. */
  | { readonly kind: "forgotten"; readonly heads: Heads; readonly copy: OriginId | undefined }
  /** `applied` is unused and empty. It keeps its place in the bytes. */
  | { readonly kind: "horizon"; readonly stamp: Hlc; readonly applied: Heads }
  | { readonly kind: "settled"; readonly heads: Heads }
  | { readonly kind: "differs" }
  | { readonly kind: "links"; readonly links: readonly OriginLink[] }
  | { readonly kind: "reach-want"; readonly nodes: readonly NodeId[] }
  | { readonly kind: "reach"; readonly reached: readonly NodeId[]; readonly unreached: readonly NodeId[] }
  /** `stamp` means nothing to the receiver, which returns it. `nodes` are further members whose marks are wanted. */
  | { readonly kind: "mark-want"; readonly stamp: number; readonly nodes: readonly NodeId[] }
  /** The flags are those of the sender's copy. `heads` are some that have just advanced there. */
  | {
      readonly kind: "mark";
      readonly stamp: number;
      readonly isStale: boolean;
      readonly isStuck: boolean;
      readonly lapses: LapseReport;
      readonly marks: readonly Mark[];
      readonly heads: Heads;
    }
  /** Follows a `mark` in a large cluster, with the lapses of other members. */
  | { readonly kind: "lapses"; readonly stamp: number; readonly lapses: readonly ToldLapse[] };

/** The sender's leases that have lapsed, while its copy still calls them running. */
export interface LapseReport {
  /** One bit for each of the three registrars, and a fourth for all schedulers together. */
  readonly leases: number;
  /** The sender has just started, so a lapse that it has told before may still hold. */
  readonly isPartial: boolean;
}

/** The `leases` of another member's report, which it made `ageMs` ago. */
export interface ToldLapse {
  readonly node: NodeId;
  readonly leases: number;
  readonly ageMs: number;
}

/** An optional frame of a newer release. */
export interface UnknownFrame {
  readonly kind: "unknown";
}
