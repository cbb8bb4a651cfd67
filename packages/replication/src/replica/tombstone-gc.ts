/**
 * Garbage collection of tombstones. A deletion may be forgotten once every enlisted member holds it on disk. A copy
 * that missed a forgotten deletion makes up for it by a merge (`merge.ts`).
 */
import {
  headsOf,
  type Heads,
  type Hlc,
  hlcFromMs,
  type Holdings,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
  witnessedMsOf,
} from "@patina/base";
import { Stability } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import { JOINED, type Waiting } from "../joining.js";
import type { StorePort } from "../ports.js";

/** After this many disk syncs, every member has reported the versions that any member held before them. */
const SYNCS_PER_ROUND_MAX = 4;

/** Holdings that are on disk, and their mark. */
export interface Durable {
  readonly mark: number;
  readonly holdings: Holdings;
}

export class TombstoneGc {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  readonly #stability: Stability;
  #durable: Durable | undefined;
  /** Copying the holdings and ending a round go through all origins, so both rest for longer with more of them. */
  #copiedMs = -Infinity;
  #endedMs = -Infinity;
  #copyOf: { readonly copies: readonly OriginId[]; readonly byNode: ReadonlyMap<NodeId, OriginId> } | undefined;
  /** Peers that are reading all our rows, and how long their next request may take. */
  readonly #readUntilMs = new Map<NodeId, number>();
  /** The latest stable versions, and the copies that reported them. */
  #stable: { readonly heads: Heads; readonly copies: readonly OriginId[] } = { heads: new Map(), copies: [] };
  /** The store has not been told of these yet. */
  #isDue = false;
  /** Number of rounds since the start that found stable versions. */
  rounds = 0;
  /** A newcomer forgets nothing: every member would have to merge its rows. */
  readonly #joining: Waiting;

  constructor(store: StorePort, config: AgentConfig, joining = JOINED) {
    this.#joining = joining;
    this.#stability = new Stability(SYNCS_PER_ROUND_MAX * config.syncEveryMs);
    this.#store = store;
    this.#config = config;
  }

  /** A member reports what it holds on disk. Reports of members that are not enlisted are ignored. */
  noteHeld(member: NodeId, holdings: Holdings): void {
    const copy = this.#enlistedCopy(member);
    if (copy !== undefined) this.#stability.noteHeld(copy, holdings);
  }

  /** The same for a member that holds what this one holds, except for the `listed` origins. */
  noteAlike(member: NodeId, listed: Holdings = new Map()): void {
    const { held } = this.#store;
    if (listed.size === 0 && held.size <= this.#config.gossip.wholeOriginsMax) return this.noteHeld(member, held.all());
    const copy = this.#enlistedCopy(member);
    if (copy !== undefined) this.#stability.noteAlike(copy, listed, held);
  }

  #enlistedCopy(member: NodeId): OriginId | undefined {
    const copies = this.#store.members.copies();
    if (this.#copyOf?.copies !== copies)
      this.#copyOf = { copies, byNode: new Map(copies.map((copy) => [originNode(copy), copy])) };
    return this.#copyOf.byNode.get(member);
  }

  /** Records that everything held now is on disk, and that no dependency is missing. */
  noteDurable(now: Now): void {
    const { held } = this.#store;
    if (this.#durable?.mark === held.mark || this.#isResting(this.#copiedMs, now)) return;
    this.#durable = { mark: held.mark, holdings: held.all() };
    this.#copiedMs = now.monotonicMs;
  }

  #isResting(sinceMs: number, { monotonicMs }: Now): boolean {
    const { restPerOriginMs, gossip } = this.#config;
    return monotonicMs - sinceMs < (this.#store.held.size - gossip.wholeOriginsMax) * restPerOriginMs;
  }

  /**
   * The versions held when that was last the case. In a busy cluster the latest versions are never on disk yet, but
   * other members may rely on these.
   */
  get durable(): Durable | undefined {
    return this.#durable;
  }

  /** A peer's merge starts again if this copy forgets more meanwhile, so forgetting waits for it. */
  noteRead(peer: NodeId, isLastPiece: boolean, { monotonicMs }: Now): void {
    if (isLastPiece) return void this.#readUntilMs.delete(peer);
    const { mergeRetriesMax, gossip } = this.#config;
    this.#readUntilMs.set(peer, monotonicMs + (mergeRetriesMax + 1) * gossip.wantTimeoutMs);
    this.#store.deletions.pause();
  }

  /** Tells the store which tombstones may be forgotten. After a pause for a merge, that needs no further round. */
  run(now: Now, isMerging = false): void {
    if (this.#durable === undefined) return;
    this.noteHeld(originNode(this.#store.origin), this.#durable.holdings);
    const copies = this.#store.members.copies();
    const isEnding = !this.#isResting(this.#endedMs, now) && this.#stability.isRoundOver(copies);
    if (isEnding) this.#endedMs = now.monotonicMs;
    const heads = isEnding ? this.#stability.advance(copies, now) : undefined;
    if (heads !== undefined) {
      this.#store.deletions.noteCaughtUp();
      this.rounds++;
      this.#stable = { heads, copies };
      this.#isDue = true;
    }
    for (const [peer, untilMs] of this.#readUntilMs) if (untilMs <= now.monotonicMs) this.#readUntilMs.delete(peer);
    // A member that has enlisted since may have an older write.
    this.#isDue &&= copies === this.#stable.copies || copies.join() === this.#stable.copies.join();
    if (!this.#isDue || isMerging || this.#joining.isWaiting || this.#readUntilMs.size > 0) return;
    this.#isDue = false;
    const before = (ms: number): Hlc => hlcFromMs(Math.max(0, witnessedMsOf(now) - ms));
    const { tombstoneTtlMs, tombstoneTtlMinMs } = this.#config;
    this.#store.deletions.noteStable(
      this.#stable.heads,
      before(tombstoneTtlMs),
      before(tombstoneTtlMinMs),
      headsOf(this.#durable.holdings),
    );
  }
}
