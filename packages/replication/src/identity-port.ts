/**
 * The part of `DatabasePort` that identifies a database. Each database writes under an id, its origin, and numbers its
 * transactions as versions. If a disk is cloned or restored from an image, two copies could use the same number for
 * different transactions. A database that may be a copy therefore takes a new id.
 */
import type { ClusterId, Heads, OriginId } from "@patina/base";

export interface IdentityPort {
  /** The id under which this database issues versions. */
  readonly origin: OriginId;
  /**
   * Switches to a new origin id, because another copy of this database may already have used the next version numbers.
   * Throws `store-failed`.
   */
  renew(): void;
  readonly cluster: ClusterId;
  readonly lineage: LineagePort;
}

/** What a database knows about clones and other copies of itself. Every access may throw `store-failed`. */
export interface LineagePort {
  /**
   * The current origin id was created at another address or in another directory, where a copy may still be using it.
   */
  readonly hasMoved: boolean;
  /**
   * The result of checking this database against the object store at startup. It is `old-copy` if the checkpoints have
   * later versions of the current origin, and `unconfirmed` if the store did not respond.
   */
  readonly storeDoubt?: "old-copy" | "unconfirmed" | undefined;
  /** For each earlier origin id of this database, the version after which peers may hold different content. */
  readonly forks: Heads;
  /** Replaces `forks`. The next durable commit writes the new value to disk. */
  setForks(forks: Heads): void;
}
