/**
 * Builds the response to a peer's request for missing transactions, such as "versions 5 to 9 of the writer (origin) A".
 * Old versions are rebuilt from the current rows, which can take a while. To keep the main thread responsive, the
 * caller repeats the short `readStep` until it returns true, and then sends all `frames` together.
 */
import { type Change, type EmptyVersions, type Range, Ranges } from "@patina/base";
import { type Frame, type GossipConfig, type OriginRanges, packChanges } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";

export class ResponseDraft {
  readonly wants: readonly OriginRanges[];
  readonly #database: DatabasePort;
  readonly #config: GossipConfig;
  /** The database's record of purged tombstones when the draft began, kept only to notice a later purge. */
  readonly #forgotten: unknown;
  /** A stack of the versions that remain to be read. */
  readonly #unread: OriginRanges[] = [];
  readonly #frames: Frame[] = [];
  /** The versions whose rows have all been overwritten, so that only their numbers are sent. */
  readonly #empties: EmptyVersions[] = [];
  /** How many more bytes may be read before the response is sent, even if it is incomplete. */
  #bytesLeft: number;
  /** How many more steps may run before the response is sent, even if it is incomplete. */
  #stepsLeft: number;
  /** Whether requested versions were left out, because they exceed the limit or are not held here. */
  #lacksVersions = false;
  /** False once the response has a rebuilt version, which lacks any rows that were overwritten since. */
  #isExact = true;

  /**
   * `steps` limits the calls of `readStep`. Pass 1 if this replica is itself waiting for missing rows. The response has
   * to warn the peer of those rows, and the warning would be lost if this replica gave up waiting between two steps.
   */
  constructor(database: DatabasePort, config: GossipConfig, wants: readonly OriginRanges[], steps: number) {
    this.#database = database;
    this.#config = config;
    this.wants = wants;
    this.#bytesLeft = config.repairBytesMax;
    this.#stepsLeft = steps;
    this.#forgotten = database.deletions.latestPurgedVersions();

    // Accept only the first `wantVersionsMax` of the requested versions.
    let versionsLeft = config.wantVersionsMax;
    for (const { origin, versions: wanted } of wants) {
      const versions = wanted.take(versionsLeft);
      this.#lacksVersions ||= versions.size < wanted.size;
      versionsLeft -= versions.size;
      if (!versions.isEmpty) this.#unread.push({ origin, versions });
    }
    this.#unread.reverse(); // `pop` now returns them in the requested order.
  }

  /**
   * Whether tombstones were purged since the draft began, so that the draft must be discarded. Suppose that an earlier
   * step read a row, which was then deleted. With the tombstone purged, the peer would get the row but never its
   * deletion.
   */
  get isOutdated(): boolean {
    return this.#forgotten !== this.#database.deletions.latestPurgedVersions(); // Each purge creates a new object.
  }

  /** Performs one step, and returns true if the response is ready. Throws `store-failed`. */
  readStep(): boolean {
    // This step's budget of database lookups, which `extract` counts down.
    const lookups = { left: this.#config.repairLookupsMax };
    const hasBudgetLeft = (): boolean => this.#bytesLeft > 0 && lookups.left > 0;
    while (hasBudgetLeft()) {
      const next = this.#unread.pop();
      if (next === undefined) break;
      const { origin, versions } = next;
      const { changes, empty } = this.#database.extract(origin, versions, this.#bytesLeft, lookups);
      this.#add(changes, { origin, versions: empty });

      // `extract` omits versions either because the budget ran out, or because this replica does not have them.
      const withRows = Ranges.from(changes.map(({ version }): Range => [version, version]));
      const notReturned = versions.subtract(empty).subtract(withRows);
      if (notReturned.isEmpty) continue;
      const stoppedAtLimit = !hasBudgetLeft();
      if (stoppedAtLimit) this.#unread.push({ origin, versions: notReturned });
      else this.#lacksVersions = true;
    }
    this.#stepsLeft--;
    return this.#stepsLeft === 0 || this.#bytesLeft <= 0 || this.#unread.length === 0;
  }

  /** Returns the whole response: the dependencies, the changes, the empty versions, and a closing `repaired` frame. */
  frames(): Frame[] {
    // If version 9 overwrote a row of version 5, the rebuilt version 5 lacks that row. The dependencies tell the peer
    // that it needs version 9 too.
    const dependencyFrames: Frame[] = this.#isExact
      ? []
      : [{ kind: "repairing", dependencies: this.#database.dependencies() }];
    const emptyFrames: Frame[] = this.#empties.length === 0 ? [] : [{ kind: "empty", empties: this.#empties }];
    const isComplete = !this.#lacksVersions && this.#unread.length === 0;
    return [...dependencyFrames, ...this.#frames, ...emptyFrames, { kind: "repaired", isComplete }];
  }

  /** Adds the result of one database read to the response. */
  #add(changes: readonly Change[], { origin, versions: empty }: EmptyVersions): void {
    const { frameBytesMax, spansMax } = this.#config;
    for (const versions of splitBySpans(empty, spansMax)) this.#empties.push({ origin, versions });
    for (const batch of packChanges(changes, frameBytesMax)) this.#frames.push({ kind: "changes", changes: batch });
    for (const { body } of changes) this.#bytesLeft -= body.length;
    // A change has its `chain` hash only if it is exactly as it was committed.
    this.#isExact &&= empty.isEmpty && changes.every(({ chain }) => chain !== undefined);
  }
}

/** Splits versions into sets that the peer can decode. With `spansMax` 2, `1-3,5,8` becomes `1-3,5` and `8`. */
function splitBySpans(versions: Ranges, spansMax: number): Ranges[] {
  const parts: Ranges[] = [];
  let rest = versions;
  while (!rest.isEmpty) {
    const part = rest.takeSpans(spansMax);
    parts.push(part);
    rest = rest.subtract(part);
  }
  return parts;
}
