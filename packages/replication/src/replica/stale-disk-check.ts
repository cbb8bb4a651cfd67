/**
 * Checks that this database is the latest of its node. If a disk was restored from an old copy, the node has issued
 * versions that the copy lacks, and would issue their numbers again with other content. No member could tell the two
 * apart.
 *
 * So after a restart, local writes wait until a peer has confirmed this database, and a little longer for all other
 * members. If one does not confirm, or knows more versions, the next ones are issued under a new id, which is always
 * safe. The missing versions of the old id are fetched like those of any member.
 *
 * A clone would be confirmed like its original, so a database that starts in another place takes a new id at once.
 * The checkpoint store is a witness, too, and the only one of a member that has never had others.
 * If numbers were issued twice all the same, the database gets a new id, too, and the members merge their rows.
 *
 *   start ──► checking ──all members have confirmed──► writing
 *                 ├── a peer holds more of our versions ──► new id, caught up ──► writing
 *                 ├── some have confirmed, the others not in time ──► new id ──► writing
 *                 └── no peer at all for `aloneAfterMs` ──► new id ──► writing, unconfirmed
 */
import { type HoldingLookup, type NodeId, type Now, originNode, VERSION_MAX } from "@patina/base";
import type { OriginLink } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { StorePort } from "../ports.js";
import type { RenewReason, Ticketed } from "../protocol.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class StaleDiskCheck {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  /** The last version that this database had issued when the process started, or got a new id. */
  #issuedBefore: number;
  #isOpen: boolean;
  #isCaughtUp = false;
  #startedMs: number | undefined;
  #confirmedMs: number | undefined;
  #renewedMs: number | undefined;
  /** Nodes evicted later may have received versions that this disk has lost. */
  readonly #evictedAtStart: ReadonlySet<NodeId>;
  #hasForked = false;
  readonly #confirmed = new Set<NodeId>();
  /** Peers whose answer to our first request is incomplete. It may name further members. */
  readonly #awaited = new Set<NodeId>();
  /** Groups of local writes that wait, in order of arrival. The driver limits their number. */
  readonly #deferred: (readonly Ticketed[])[] = [];
  /** Writes are accepted although no peer has confirmed this database. */
  isUnconfirmed = false;

  /** `hasPeers`: there are seeds or known members. Without any, no other member can have seen another copy. */
  constructor(store: StorePort, config: AgentConfig, hasPeers: boolean) {
    this.#store = store;
    this.#config = config;
    this.#issuedBefore = this.#issued;
    const isAlone = !hasPeers && store.members.roster().every((node) => node === originNode(store.origin));
    this.#isOpen = this.#issuedBefore === 0 || isAlone;
    this.#evictedAtStart = new Set(store.members.evicted());
  }

  /**
   * A disk may have been copied between a renewal and the first version of the new id. An unused id costs the members
   * nothing, so it is replaced instead of confirmed. Throws `store-failed`.
   */
  replaceUnusedId(): void {
    const node = originNode(this.#store.origin);
    if (this.#issued === 0 && this.#store.held.originsOf(node).length > 0) this.#store.renew();
  }

  /** Throws `store-failed`. */
  renewIfDoubted(now: Now): ReplicaEffect[] {
    const { hasMoved, storeDoubt } = this.#store.lineage;
    if (hasMoved) return this.renew("moved", now);
    // A silent store matters only if no member has to confirm this database.
    const isDoubted = storeDoubt === "old-copy" || (storeDoubt === "unconfirmed" && this.#isOpen);
    return isDoubted ? this.renew(storeDoubt, now) : [];
  }

  /** Whether this database may issue versions. */
  get mayWrite(): boolean {
    return this.#isOpen;
  }

  /** Whether the check is unfinished or writes are still waiting. */
  get isPending(): boolean {
    return !this.#isOpen || this.#deferred.length > 0;
  }

  /** The nodes that may hold more of this database than it does itself. */
  witnesses(): NodeId[] {
    const { members } = this.#store;
    return [...members.roster(), ...members.evicted().filter((node) => !this.#evictedAtStart.has(node))];
  }

  /** Whether the last frame has revealed a fork. */
  takeFork(): boolean {
    const hasForked = this.#hasForked;
    this.#hasForked = false;
    return hasForked;
  }

  defer(writes: readonly Ticketed[]): void {
    this.#deferred.push(writes);
  }

  /** The next group of writes that may be committed now. */
  takeDeferred(): readonly Ticketed[] | undefined {
    return this.#isOpen ? this.#deferred.shift() : undefined;
  }

  /** A peer reports what it holds. `isAsked`: it was asked for versions that are missing here, and will answer. */
  onHoldings(peer: NodeId, theirs: HoldingLookup, isAsked: boolean, now: Now): ReplicaEffect[] {
    if (isAsked) this.#awaited.add(peer);
    else this.#confirm(peer, now);
    return this.onOwnVersion(theirs.get(this.#store.origin)?.head ?? 0, now);
  }

  /** The peer has finished the answer to our first request. */
  onAnswered(peer: NodeId, now: Now): void {
    if (this.#awaited.delete(peer)) this.#confirm(peer, now);
  }

  onSynced(peer: NodeId, now: Now): void {
    this.#isCaughtUp = true;
    this.isUnconfirmed = false;
    this.#confirm(peer, now);
  }

  forgetPeer(peer: NodeId): void {
    this.#awaited.delete(peer);
    if (!this.#isOpen) this.#confirmed.delete(peer);
  }

  /** Another member knows this version of our database. */
  onOwnVersion(version: number, now: Now): ReplicaEffect[] {
    if (version <= this.#issued || version === VERSION_MAX) return []; // Earlier releases mark a lost writer so.
    return this.#issued === this.#issuedBefore ? this.renew("old-copy", now) : this.#onFork(version, now);
  }

  /** A peer reports the hash chain of this node's versions as it knows them. */
  onLinks(links: readonly OriginLink[], now: Now): ReplicaEffect[] {
    const link = links.find(({ origin }) => origin === this.#store.origin);
    if (link === undefined) return [];
    if (link.version > this.#issued) return this.onOwnVersion(link.version, now);
    const chain = this.#store.chains.own(link.version);
    return chain === undefined || chain === link.chain ? [] : this.#onFork(link.version, now);
  }

  /** Decides whether writes may begin. `members` are all others that may hold versions of this database. */
  decide(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    if (this.#isOpen) return [];
    this.#startedMs ??= now.monotonicMs;
    const { aloneAfterMs, confirmAllMs } = this.#config;
    const hasPassed = (sinceMs: number, ms: number): boolean => now.monotonicMs - sinceMs >= ms;
    if (this.#renewedMs !== undefined) {
      this.#isOpen = this.#isCaughtUp || hasPassed(this.#renewedMs, aloneAfterMs);
      return [];
    }
    if (this.#confirmedMs === undefined) {
      if (!hasPassed(this.#startedMs, aloneAfterMs)) return [];
      this.isUnconfirmed = true;
    } else if (members.every((node) => this.#confirmed.has(node))) {
      this.#isOpen = true;
      return [];
    } else if (!hasPassed(this.#confirmedMs, confirmAllMs)) return [];
    const renewed = this.renew("unconfirmed", now);
    this.#isOpen = true;
    return renewed;
  }

  get #issued(): number {
    return this.#store.held.get(this.#store.origin)?.head ?? 0;
  }

  #confirm(peer: NodeId, now: Now): void {
    this.#confirmed.add(peer);
    this.#confirmedMs ??= now.monotonicMs;
  }

  /** Throws `store-failed`. */
  renew(reason: RenewReason, now: Now): ReplicaEffect[] {
    this.#store.renew();
    this.#issuedBefore = 0;
    this.#renewedMs = now.monotonicMs;
    return [event({ kind: "renewed", origin: this.#store.origin, reason })];
  }

  /** A peer has another history up to `version`. If an earlier process issued that, the two may have parted anywhere. */
  #onFork(version: number, now: Now): ReplicaEffect[] {
    const { lineage, origin } = this.#store;
    lineage.setForks(new Map(lineage.forks).set(origin, version > this.#issuedBefore ? this.#issuedBefore : 0));
    this.#hasForked = true;
    return this.renew("forked", now);
  }
}
