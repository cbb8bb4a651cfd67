/**
 * A replica that was away for long may have missed deletions whose tombstones its peers have since purged. No peer can
 * send those deletions any more, so the replica finds them in a _full merge_, by reading all rows of one peer:
 *
 * 1. `reset` begins the merge.
 * 2. `mark` notes each row that the peer sends.
 * 3. `sweep` removes the local rows that the peer once had, but did not send.
 * 4. `finish` records that this replica now has everything that the peer has.
 *
 * Each row comes from a numbered transaction (a version) of one writer (an origin). A replica _holds_ the versions that
 * it has received. Outside a merge, `giveUp` stops the wait for versions that will never arrive.
 */
import {
  type Change,
  type ChangedRow,
  type PurgeRecord,
  heldVersions,
  type Hlc,
  MalformedError,
  type OriginId,
  type Ranges,
} from "@patina/base";
import { storedHashesAddUp } from "../check/scrub.ts";
import type { DatabaseContext } from "../engine.ts";
import type { TombstoneCollector } from "../log/tombstone-collector.ts";
import { decodeBody } from "../rows/body-codec.ts";
import { keyIdentity } from "../rows/key-spellings.ts";
import { ReceivedRows } from "./received-rows.ts";
import { RowSweep } from "./row-sweep.ts";

const NO_TIMESTAMP = 0n;

export class Merges {
  /** `origins` tracks which versions this replica holds, and `plain` is the SQLite connection for internal work. */
  readonly #context: DatabaseContext;
  readonly #tombstones: TombstoneCollector;
  readonly #onRemoved: (rows: readonly ChangedRow[]) => void;
  #rowsSentByPeer = new ReceivedRows();
  /** The versions whose changes could not be decoded. Their rows cannot be marked, so the sweep spares those rows. */
  readonly #undecodableVersions = new Set<string>();
  #sweep: RowSweep | undefined;

  constructor(
    context: DatabaseContext,
    collector: TombstoneCollector,
    onRemoved: (rows: readonly ChangedRow[]) => void,
  ) {
    this.#context = context;
    this.#tombstones = collector;
    this.#onRemoved = onRemoved;
  }

  /** Checks that the disk has lost no rows. A peer that merged this replica would treat a lost row as deleted. */
  hasAllRows(): boolean {
    const { plain, guard, digest } = this.#context;
    return guard.read(() => storedHashesAddUp(plain, digest));
  }

  /** Discards the marks and the sweep's progress, so that a new merge can begin. */
  reset(): void {
    this.#rowsSentByPeer = new ReceivedRows();
    this.#undecodableVersions.clear();
    this.#sweep = undefined;
  }

  /** Remembers that the peer has the rows in these changes. */
  mark(changes: readonly Change[]): void {
    for (const { origin, version, body, hlc } of changes) {
      try {
        for (const { table, key } of decodeBody(body, hlc, this.#context.limits.transactionRowsMax))
          this.#rowsSentByPeer.add(table, keyIdentity(key), origin, version);
      } catch (thrown) {
        if (!(thrown instanceof MalformedError)) throw thrown;
        this.#undecodableVersions.add(`${origin}:${version}`);
      }
    }
  }

  /**
   * Checks the next `rowsMax` local rows, and removes those up to the time `horizon` that the peer once had, but did
   * not send. For example, if the peer's `versions` of a writer are 1-90, and it did not send a row from version 7,
   * that row was deleted.
   */
  sweep(
    versions: ReadonlyMap<OriginId, Ranges>,
    horizon: Hlc,
    rowsMax: number,
  ): { rows: ChangedRow[]; isDone: boolean } {
    const { origins, engine } = this.#context;
    // Start a sweep on the first call, and again after a schema change, which is recognised by its new `engine` object.
    if (this.#sweep?.engine !== engine) this.#sweep = new RowSweep(this.#context);
    // The callback returns true for a row that is to be removed.
    const rows = this.#sweep.sweepNextBatch(rowsMax, ({ table, key, clock: { hlc, version, origin: index } }) => {
      const origin = origins.originOf(index);
      // `horizon` is the time of the peer's last purged deletion. A row with a later timestamp (`hlc`) can only have
      // been deleted later still. The peer would still have that tombstone, and would send it.
      if (hlc > horizon) return false;
      const didPeerHaveRow = versions.get(origin)?.has(version) === true;
      if (!didPeerHaveRow) return false;
      // The peer may have the same write under another spelling of the key.
      const mayHaveBeenSent =
        this.#rowsSentByPeer.has(table, keyIdentity(key), origin, version) ||
        this.#undecodableVersions.has(`${origin}:${version}`);
      return !mayHaveBeenSent;
    });
    this.#onRemoved(rows);
    return { rows, isDone: this.#sweep.isDone };
  }

  /**
   * Ends the merge in one transaction, and records the peer's versions as held (received). If `purgeRecord` is given,
   * this replica also adopts the peer's record of purged tombstones.
   */
  finish(peerVersions: ReadonlyMap<OriginId, Ranges>, purgeRecord: PurgeRecord | undefined): void {
    const { origins, clock } = this.#context;
    this.#write("NORMAL", () => {
      for (const [origin, versions] of peerVersions) {
        const alreadyHeld = heldVersions(origins.holding(origin));
        this.#recordAsHeld(origin, versions.subtract(alreadyHeld));
      }
      if (purgeRecord === undefined) return;
      this.#adoptPurgeRecord(purgeRecord);
      for (const [origin, versions] of peerVersions) this.#discardQuarantined(origin, versions);
    });
    clock.observe(purgeRecord?.horizon ?? 0n); // A recreated row must get a later timestamp than its deletion.
  }

  /** Records the peer's purges as this replica's own, since this replica cannot pass on those tombstones either. */
  #adoptPurgeRecord(record: PurgeRecord): void {
    const { heads: lastPurgedVersions, horizon: lastPurgedTimestamp, settled: versionsHeldAtPurge } = record;
    const { origins, plain } = this.#context;
    for (const [origin, version] of lastPurgedVersions)
      this.#tombstones.recordPurged(origins.getOrAssignIndex(origin, plain), version);
    this.#tombstones.raiseHorizon(lastPurgedTimestamp, versionsHeldAtPurge);
  }

  /**
   * Stops waiting for the missing versions of writers that are permanently lost. This is not a step of a merge.
   * Returns true if an interrupted merge has left rows here, which peers can get only by merging this replica.
   */
  giveUp(lost: readonly OriginId[]): boolean {
    const { origins, engine } = this.#context;
    this.#write("FULL", () => {
      for (const origin of lost) {
        // With versions 1-3 and 6-9, record the gap 4-5 as held. Otherwise 6-9 could never be forwarded to peers.
        this.#recordAsHeld(origin, origins.holding(origin).gaps);
        origins.dropDependency(origin); // Also stop waiting for any versions after 9.
      }
    });
    // A merge stores rows as they arrive. If it never reached `finish`, their versions are still not recorded as held.
    return engine.log.keysOfIncompleteVersions().length > 0;
  }

  /**
   * Discards the merged versions from the quarantine, where changes that could not be applied wait for a retry. The
   * merge has brought all surviving rows of these versions, so a retry could only bring deleted rows back.
   */
  #discardQuarantined(origin: OriginId, merged: Ranges): void {
    const { quarantine } = this.#context;
    for (const [low, high] of quarantine.versions(origin).intersect(merged).spans) {
      for (let version = low; version <= high; version++) quarantine.discard({ origin, version });
    }
  }

  /**
   * Records versions as held although their changes never arrived. The origin's hash link, a running hash of all its
   * changes, then becomes unknown.
   */
  #recordAsHeld(origin: OriginId, versions: Ranges): void {
    if (versions.isEmpty) return;
    const { origins, plain } = this.#context;
    origins.markHeld(origin, versions, NO_TIMESTAMP, plain);
    origins.setLatestHashLink(origin, undefined);
  }

  /** Runs one transaction. `sync` is SQLite's `synchronous` setting, where `FULL` waits for the disk. */
  #write(sync: "NORMAL" | "FULL", work: () => void): void {
    this.#context.guard.write(() => this.#context.engine.transactions.run(sync, work));
  }
}
