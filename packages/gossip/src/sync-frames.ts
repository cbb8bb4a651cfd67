/**
 * The frames with which members push new writes to each other, and find out which writes they have missed. An origin is
 * a database that writes, and a version is the number of one of its transactions.
 */
import type { Change, Heads, Holdings } from "@patina/base";
import type { Interval } from "./groups.ts";

export type PushFrame =
  /** Carries new writes. It is also used for missed writes that the receiver has requested. */
  | { readonly kind: "changes"; readonly changes: readonly Change[] }
  /** In a large cluster, asks the receiver to forward new writes to the members whose ids hash into `interval`. */
  | { readonly kind: "relay"; readonly interval: Interval; readonly changes: readonly Change[] }
  /** Announces the latest version that the sender holds of each origin. */
  | { readonly kind: "heads"; readonly heads: Heads };

/** Compares two members' holdings (version vectors), which list the versions that they have of each origin. */
export type ComparisonFrame =
  /**
   * Starts a comparison, with a hash of the sender's holdings and a digest of its rows. If the receiver's holdings have
   * the same hash, it replies with its own `sum`, and the digests must be equal too.
   */
  | { readonly kind: "sum"; readonly holdingsHash: string; readonly digest: string }
  /** The reply if the hashes differ. */
  | { readonly kind: "holdings"; readonly holdings: Holdings }
  /** A shorter form of that reply: only the origins that have changed recently, and a hash of all others. */
  | { readonly kind: "recent"; readonly holdings: Holdings; readonly restHash: string }
  /** Requests the full `holdings` if `restHash` differs too. It echoes the flags byte of the `recent` frame. */
  | { readonly kind: "holdings-want" };
