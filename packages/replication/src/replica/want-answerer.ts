/** Answers a peer's requests for versions and for pieces of a snapshot, from the rows of this member. */
import {
  asAppError,
  type EmptyVersions,
  type Heads,
  holdingsWithin,
  must,
  type NodeId,
  type Now,
  type OriginId,
  type Ranges,
} from "@patina/base";
import { type Frame, NO_CURSOR, type OriginRanges, packChanges, type SnapshotPiece } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { StorePort } from "../ports.js";
import { appliedIn, missingDependencies } from "./held.js";
import { event, type ReplicaEffect, storeEvents } from "./replica-effect.js";
import type { TombstoneGc } from "./tombstone-gc.js";

/** The last piece that a peer was sent in protocol 2, and the state that it has described. */
interface SentPiece {
  readonly number: number;
  readonly mark: number;
  readonly forgotten: Heads;
}

type PieceWant = Extract<Frame, { kind: "snapshot-want" | "piece-want" }>;

export class WantAnswerer {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  /** Peers for whose present merge our rows were counted. */
  readonly #readers = new Set<NodeId>();
  readonly #sent = new Map<NodeId, SentPiece>();
  #pieceCount = 0;

  constructor(store: StorePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#store = store;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
  }

  answer(from: NodeId, wants: readonly OriginRanges[]): ReplicaEffect[] {
    try {
      return this.#framesFor(from, wants);
    } catch (thrown) {
      return storeEvents(asAppError(thrown, "store-failed")); // No answer is better than half of one.
    }
  }

  /** Without an answer, the peer asks again or elsewhere. Throws `store-failed`. */
  piece(to: NodeId, want: PieceWant, now: Now): ReplicaEffect[] {
    const [store, { after }] = [this.#store, want];
    const previous = this.#continued(to, want);
    const announced = previous === undefined ? this.#announce(to) : [];
    const isUnchecked = announced.length > 0 && !this.#readers.has(to);
    if (isUnchecked && !store.merges.hasAllRows()) return [event({ kind: "rows-missing", peer: to })];
    const { snapshotBytes } = this.#config.gossip;
    const { changes, next = NO_CURSOR } = store.snapshot(after.length === 0 ? undefined : after, snapshotBytes);
    if (next.length === 0) this.forgetPeer(to);
    else if (isUnchecked) this.#readers.add(to);
    this.#tombstoneGc.noteRead(to, next.length === 0, now);
    const piece = { ...this.#stateSince(previous), changes, after, next };
    if (want.kind === "snapshot-want")
      return [...announced, { kind: "frame", to, frame: { kind: "snapshot", ...piece } }];
    const number = ++this.#pieceCount;
    if (next.length > 0) this.#sent.set(to, { number, mark: store.held.mark, forgotten: store.deletions.forgotten() });
    const frame = { kind: "piece", number, previous: previous?.number ?? 0, ...piece } as const;
    return [...announced, { kind: "frame", to, frame }];
  }

  forgetPeer(peer: NodeId): void {
    this.#readers.delete(peer);
    this.#sent.delete(peer);
  }

  /** The last piece, if the peer has merged it and its announcements still hold. */
  #continued(peer: NodeId, want: PieceWant): SentPiece | undefined {
    const sent = this.#sent.get(peer);
    if (want.kind !== "piece-want" || sent?.number !== want.previous) return undefined;
    return sent.forgotten === this.#store.deletions.forgotten() ? sent : undefined;
  }

  #stateSince(previous: SentPiece | undefined): Pick<SnapshotPiece, "holdings" | "dependencies"> {
    const store = this.#store;
    if (previous === undefined) {
      const holdings = holdingsWithin(appliedIn(store), this.#config.gossip.spansMax);
      return { holdings, dependencies: store.dependencies() };
    }
    const heads = store.held.changedSince(previous.mark).map((it) => [it, store.held.get(it)?.head ?? 0] as const);
    return { holdings: new Map(), dependencies: new Map([...heads, ...missingDependencies(store)]) };
  }

  /** The frames that precede an answer to `wants`, or without them a piece of all rows. Throws `store-failed`. */
  #announce(to: NodeId, wants?: readonly OriginRanges[]): ReplicaEffect[] {
    const { deletions } = this.#store;
    const heads = wants === undefined ? deletions.forgotten() : forgottenAmong(wants, deletions.forgotten());
    if (heads.size === 0) return [];
    const frames: Frame[] = [
      { kind: "horizon", stamp: deletions.horizon, applied: new Map() },
      { kind: "forgotten", heads, copy: this.#tombstoneGc.copyHolding(to, heads) },
    ];
    if (wants === undefined) frames.push({ kind: "settled", heads: deletions.settled() });
    return frames.map((frame) => ({ kind: "frame", to, frame }));
  }

  #framesFor(from: NodeId, wants: readonly OriginRanges[]): ReplicaEffect[] {
    const { repairBytesMax, repairLookupsMax, frameBytesMax, wantVersionsMax, spansMax } = this.#config.gossip;
    const effects: ReplicaEffect[] = [];
    const empties: EmptyVersions[] = [];
    let budget = repairBytesMax;
    let versionsLeft = wantVersionsMax;
    const lookups = { left: repairLookupsMax };
    let isComplete = true;
    let isExact = true;
    for (const { origin, versions: wanted } of wants) {
      const versions = wanted.take(versionsLeft);
      if (versions.size < wanted.size) isComplete = false;
      if (budget <= 0 || versionsLeft <= 0 || lookups.left <= 0) {
        isComplete = false;
        break;
      }
      versionsLeft -= versions.size;
      const { changes, empty } = this.#store.extract(origin, versions, budget, lookups);
      for (const part of partsOf(empty, spansMax)) empties.push({ origin, versions: part });
      isExact &&= empty.isEmpty && changes.every(({ chain }) => chain !== undefined);
      if (changes.length + empty.size < versions.size) isComplete = false;
      for (const batch of packChanges(changes, frameBytesMax)) {
        effects.push({ kind: "frame", to: from, frame: { kind: "changes", changes: batch } });
      }
      for (const change of changes) budget -= change.body.length;
    }
    if (empties.length > 0) effects.push({ kind: "frame", to: from, frame: { kind: "empty", empties } });
    // Changes in their original form do not depend on our rows.
    if (!isExact)
      effects.unshift({
        kind: "frame",
        to: from,
        frame: { kind: "repairing", dependencies: this.#store.dependencies() },
      });
    return [
      ...this.#announce(from, wants),
      ...effects,
      { kind: "frame", to: from, frame: { kind: "repaired", isComplete } },
    ];
  }
}

function forgottenAmong(wants: readonly OriginRanges[], forgotten: Heads): Heads {
  const heads = new Map<OriginId, number>();
  for (const { origin, versions } of wants) {
    const version = forgotten.get(origin) ?? 0;
    if ((versions.spans[0]?.[0] ?? Infinity) <= version) heads.set(origin, version);
  }
  return heads;
}

/**
 * Splits versions into parts that the decoder accepts. After many overwrites, each version may be a span of its own.
 */
function partsOf(versions: Ranges, spansMax: number): Ranges[] {
  const parts: Ranges[] = [];
  for (let rest = versions; !rest.isEmpty; rest = rest.subtract(must(parts.at(-1), "a part"))) {
    parts.push(rest.takeSpans(spansMax));
  }
  return parts;
}
