/**
 * The frames that describe deletions which a member can no longer send. A deleted row leaves a tombstone, which is
 * purged once all members are believed to have it. If a peer has missed the deletion after all, the peer fetches a
 * snapshot of the member's rows. These frames tell the peer whether a row that the snapshot lacks was deleted.
 *
 * A version is one of a writer's numbered transactions, and `Heads` gives one version for each writer.
 */
import type { Heads, Hlc, OriginId } from "@patina/base";

export type PurgeFrame =
  /** Precedes a response with rows. The sender has purged tombstones of the versions up to `heads`. */
  | {
      readonly kind: "forgotten";
      readonly heads: Heads;
      /** Unused, but part of the encoding in protocol 3. */
      readonly copy: OriginId | undefined;
    }
  /** Precedes a response with rows. `stamp` is the timestamp of the latest tombstone that the sender has purged. */
  | {
      readonly kind: "horizon";
      readonly stamp: Hlc;
      /** Unused and empty, but remains part of the encoding. */
      readonly applied: Heads;
    }
  /**
   * Precedes a piece of a snapshot. When the sender purged, it had received all versions up to `heads`.
   *
   * Suppose that `heads` says 9. The receiver has two rows that the snapshot lacks, both older than `horizon.stamp`:
   * - One row is from version 7. The sender once had this row and no longer does, so the receiver deletes it too.
   * - One row is from version 12. The sender may never have received this row, so the receiver keeps it.
   */
  | { readonly kind: "settled"; readonly heads: Heads };
