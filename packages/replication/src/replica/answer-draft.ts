/** The answer to one request for versions, while it is read from the rows in short steps. Nothing of it is sent before the last one. */
import { type Change, type EmptyVersions, must, type Range, Ranges } from "@patina/base";
import { type Frame, type GossipConfig, type OriginRanges, packChanges } from "@patina/gossip";
import type { StorePort } from "../ports.js";

export class AnswerDraft {
  readonly wants: readonly OriginRanges[];
  readonly #store: StorePort;
  readonly #config: GossipConfig;
  readonly #forgotten: unknown;
  /** What is still to be read, with the next at the end. */
  readonly #unread: OriginRanges[] = [];
  readonly #frames: Frame[] = [];
  readonly #empties: EmptyVersions[] = [];
  #bytesLeft: number;
  #stepsLeft: number;
  #lacksVersions = false;
  /** All changes are in their original form, and so do not depend on our rows. */
  #isExact = true;

  constructor(store: StorePort, config: GossipConfig, wants: readonly OriginRanges[], steps: number) {
    [this.#store, this.#config, this.wants] = [store, config, wants];
    [this.#bytesLeft, this.#stepsLeft] = [config.repairBytesMax, steps];
    this.#forgotten = store.deletions.forgotten();
    let versionsLeft = config.wantVersionsMax;
    for (const { origin, versions: wanted } of wants) {
      const versions = wanted.take(versionsLeft);
      this.#lacksVersions ||= versions.size < wanted.size;
      versionsLeft -= versions.size;
      if (!versions.isEmpty) this.#unread.push({ origin, versions });
    }
    this.#unread.reverse();
  }

  /** A row that was read may have been deleted since, and its tombstone forgotten. It would then come back at the peer for good. */
  get isOutdated(): boolean {
    return this.#forgotten !== this.#store.deletions.forgotten();
  }

  /** Reads for one step, and returns true if the answer is ready. Throws `store-failed`. */
  readOn(): boolean {
    const lookups = { left: this.#config.repairLookupsMax };
    const mayRead = (): boolean => this.#bytesLeft > 0 && lookups.left > 0;
    for (let next; mayRead() && (next = this.#unread.pop()) !== undefined;) {
      const { origin, versions } = next;
      const { changes, empty } = this.#store.extract(origin, versions, this.#bytesLeft, lookups);
      this.#add(changes, { origin, versions: empty });
      const rest = versions
        .subtract(empty)
        .subtract(Ranges.from(changes.map(({ version }): Range => [version, version])));
      if (rest.isEmpty) continue;
      if (mayRead()) this.#lacksVersions = true; // They are not held here.
      else this.#unread.push({ origin, versions: rest });
    }
    return --this.#stepsLeft === 0 || this.#bytesLeft <= 0 || this.#unread.length === 0;
  }

  /** Heads only grow while the copy is whole, so the dependencies of this moment also cover the rows of earlier steps. */
  frames(): Frame[] {
    const before: Frame[] = this.#isExact ? [] : [{ kind: "repairing", dependencies: this.#store.dependencies() }];
    const after: Frame[] = this.#empties.length === 0 ? [] : [{ kind: "empty", empties: this.#empties }];
    const isComplete = !this.#lacksVersions && this.#unread.length === 0;
    return [...before, ...this.#frames, ...after, { kind: "repaired", isComplete }];
  }

  #add(changes: readonly Change[], { origin, versions: empty }: EmptyVersions): void {
    const { frameBytesMax, spansMax } = this.#config;
    for (const versions of partsOf(empty, spansMax)) this.#empties.push({ origin, versions });
    for (const batch of packChanges(changes, frameBytesMax)) this.#frames.push({ kind: "changes", changes: batch });
    for (const { body } of changes) this.#bytesLeft -= body.length;
    this.#isExact &&= empty.isEmpty && changes.every(({ chain }) => chain !== undefined);
  }
}

/** Splits versions into parts that the decoder accepts. After many overwrites, each version may be a span of its own. */
function partsOf(versions: Ranges, spansMax: number): Ranges[] {
  const parts: Ranges[] = [];
  for (let rest = versions; !rest.isEmpty; rest = rest.subtract(must(parts.at(-1), "a part"))) {
    parts.push(rest.takeSpans(spansMax));
  }
  return parts;
}
