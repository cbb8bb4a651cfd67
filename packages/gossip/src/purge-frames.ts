/**
 * The frames that describe deletions which a member can no longer send. A deleted row leaves a tombstone, which is
 * purged once all members have it. A peer that has missed the deletion nevertheless must fetch a snapshot of all rows,
 * and work out which of its own rows are absent from it because they were deleted.
 *
 * A version is the number of one writer's transaction, and `Heads` gives one version for each writer.
 */
import type { Heads, Hlc, OriginId } from "@patina/base";

export type PurgeFrame =
  /** Precedes a response with rows. The sender has purged tombstones of the versions up to `heads`. */
  | {
      readonly kind: "forgotten";
      readonly heads: Heads;
      /** Unused. It remains part of the encoding, and agents of 0.4.0 still set it. */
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
   * Suppose that `heads` says 9, and the snapshot lacks two of the receiver's rows, both older than the `horizon`:
   * - The row from version 7 was deleted, because the sender once had it.
   * - The row from version 12 stays, because the sender may simply not have received it.
   */
  | { readonly kind: "settled"; readonly heads: Heads };
