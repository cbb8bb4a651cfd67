/**
 * The part of `DatabasePort` that commits local transactions, applies those of peers, and reads them back for peers.
 *
 * Each writer (origin) numbers its transactions as versions, and a `Change` has the rows of one version. `Heads` has
 * one version per origin, as in `{ A: 9, B: 4 }`.
 */
import type {
  ApplyOutcome,
  Change,
  EmptyVersions,
  Heads,
  HeldVersions,
  Hlc,
  Holdings,
  LookupBudget,
  OriginId,
  Ranges,
  Write,
  WriteOutcome,
} from "@patina/base";

export interface VersionsPort {
  // What the database has.

  /** The versions that this replica has received and recorded. */
  readonly held: HeldVersions;
  /**
   * A copy of all of `held`. Its cost grows with the number of origins, so do not call it for every change or frame.
   */
  holdings(): Holdings;
  /** The held versions of an origin that could not be applied, and were set aside ("in quarantine"). */
  quarantinedIn(origin: OriginId): Ranges;

  // Reading versions for peers.

  /**
   * Reads the held versions among `wanted`, oldest first. It stops after about `bytesMax`, or when `lookups` runs out.
   * `empty` lists the versions that have nothing to send, because all their rows have been overwritten.
   */
  extract(
    origin: OriginId,
    wanted: Ranges,
    bytesMax: number,
    lookups?: LookupBudget,
  ): { readonly changes: readonly Change[]; readonly empty: Ranges };
  /**
   * Changes for peers are rebuilt from the current rows. If version 9 has overwritten a row of version 5, version 5 is
   * sent without that row, so the receiver depends on getting version 9 too. This returns each origin's latest version
   * that the rows here may depend on, whether held or not. The result is sent with all rebuilt changes.
   */
  dependencies(): Heads;
  /** Whether all dependencies are held. */
  readonly isComplete: boolean;

  // Writing.

  /**
   * Commits all writes in one durable transaction and returns one outcome per write. Throws `store-failed` if nothing
   * was committed.
   */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[];
  /**
   * Applies the changes and records their versions as held, in one transaction. Throws `store-failed` if nothing was
   * committed. `empties` are the versions that the sender's `extract` returned as `empty`.
   * `dependencies` is the sender's result of `dependencies()`.
   */
  apply(changes: readonly Change[], empties: readonly EmptyVersions[], dependencies: Heads): ApplyOutcome;
  /** True while every `commit` and `apply` would fail, as on a full disk. */
  readonly refusesWrites?: boolean;
  /** The latest timestamp issued or observed. */
  highWater(): Hlc;
  /** Whether everything that is held would survive a power loss. */
  readonly isDurable: boolean;
  /** Syncs everything that is held to disk, before other members are told of it. Throws `store-failed`. */
  makeDurable(): void;
}
