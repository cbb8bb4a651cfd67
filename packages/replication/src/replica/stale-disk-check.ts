/**
 * Keeps a database that was restored from an old copy of its disk from reusing version numbers. If a disk image is
 * taken at version 7 and restored after version 9, the database would issue a second version 8, which no member could
 * tell from the first.
 *
 * After a restart, local writes therefore wait until the other members confirm that they hold no later version of this
 * origin. In any doubt, the database takes a new origin id ("renews"), which is always safe. It then fetches the
 * missing versions of its old id like those of any other member.
 */
import { type HoldingLookup, type NodeId, type Now, originNode, VERSION_MAX } from "@patina/base";
import { LINKS_MAX, type OriginLink } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import type { RenewReason, TicketedWrite } from "../protocol.ts";
import { latestVersion } from "./held.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";

export class StaleDiskCheck {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** The last version that this database had issued when the process started, or 0 after it has taken a new id. */
  #lastVersionAtStart: number;
  #hasForked = false;
  #mayWrite: boolean;
  /** Whether this database has caught up with at least one peer since the start. */
  #isCaughtUp = false;
  /** When `allowWritesIfWaitOver` was first called, on the monotonic clock. */
  #startedMs: number | undefined;
  /** When the database last took a new id. Undefined if it has kept its id. */
  #renewedMs: number | undefined;
  /** The nodes that had already been removed from the cluster when this process started. */
  readonly #evictedAtStart: ReadonlySet<NodeId>;
  readonly #confirmedPeers = new Set<NodeId>();
  /** The peers whose confirmation counts once the versions requested from them have arrived. */
  readonly #awaitedPeers = new Set<NodeId>();
  #firstConfirmedMs: number | undefined;
  /** The groups of local writes that are waiting, in order of arrival. The daemon limits their number. */
  readonly #deferred: (readonly TicketedWrite[])[] = [];
  /** Whether writes began without a single peer's confirmation. Cleared once this database catches up with a peer. */
  isDiskUnconfirmed = false;

  /** `hasPeers` says whether there are seeds or known members. A database without peers has nobody to wait for. */
  constructor(database: DatabasePort, config: AgentConfig, hasPeers: boolean) {
    this.#database = database;
    this.#config = config;
    this.#lastVersionAtStart = this.#lastIssuedVersion;
    const isAlone = !hasPeers && database.members.roster().every((node) => node === originNode(database.origin));
    // A database with no writes under its id need not wait, because it gets an id that no copy has used: either the id
    // was just created, or `replaceUnusedId` will replace it.
    this.#mayWrite = this.#lastVersionAtStart === 0 || isAlone;
    this.#evictedAtStart = new Set(database.members.evicted());
  }

  get #lastIssuedVersion(): number {
    return latestVersion(this.#database, this.#database.origin);
  }

  /** Throws `store-failed`. */
  takeNewOrigin(reason: RenewReason, now: Now): ReplicaEffect[] {
    this.#database.renew();
    this.#lastVersionAtStart = 0;
    this.#renewedMs = now.monotonicMs;
    return [event({ kind: "renewed", origin: this.#database.origin, reason })];
  }

  // Step 1: checks at startup, which need no peer. They may throw `store-failed`.

  /**
   * Replaces an id that an earlier run took, if this disk shows no write under it. The disk may be a copy from just
   * before that run's first write. Replacing an unused id costs the other members nothing, and emits no event.
   */
  replaceUnusedId(): void {
    if (hasUnusedId(this.#database)) this.#database.renew();
  }

  /** Takes a new id if the disk may be a copy that the members' check would not catch. */
  renewIfPossiblyCopied(now: Now): ReplicaEffect[] {
    const { hasMoved, storeDoubt } = this.#database.lineage;
    // A database at another address or in another directory may be a clone. A fresh clone is just as up to date as its
    // original, so both would pass the members' check, and then write under the same id.
    if (hasMoved) return this.takeNewOrigin("moved", now);
    // If the backups have writes that the disk lacks, the disk is an old copy. A lone member has no other evidence.
    if (storeDoubt === "old-copy") return this.takeNewOrigin("old-copy", now);
    // If the backups are unreachable and no member will check the disk either, nothing can rule out an old copy.
    const willMembersCheck = !this.#mayWrite;
    return storeDoubt === "unconfirmed" && !willMembersCheck ? this.takeNewOrigin("unconfirmed", now) : [];
  }

  // Step 2: hold back writes until the members have confirmed.

  /** Returns the nodes that may hold versions which this disk has lost: the members, and any evicted since startup. */
  nodesThatMustConfirm(): NodeId[] {
    const { members } = this.#database;
    return [...members.roster(), ...members.evicted().filter((node) => !this.#evictedAtStart.has(node))];
  }

  /**
   * `members` are the other nodes that must confirm. The first has `aloneAfterMs` to do so, and the rest have
   * `confirmAllMs` from that first confirmation. If they take too long, the database takes a new id.
   */
  allowWritesIfWaitOver(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    if (this.#mayWrite) return [];
    this.#startedMs ??= now.monotonicMs;
    if (this.#renewedMs !== undefined) {
      // A new id needs no confirmation. Writes wait only for the database to catch up, and not for ever.
      const hasTimedOut = now.monotonicMs - this.#renewedMs >= this.#config.aloneAfterMs;
      this.#mayWrite = this.#isCaughtUp || hasTimedOut;
      return [];
    }
    if (this.#firstConfirmedMs === undefined) {
      if (now.monotonicMs - this.#startedMs < this.#config.aloneAfterMs) return [];
      this.isDiskUnconfirmed = true;
    } else {
      this.#mayWrite = members.every((node) => this.#confirmedPeers.has(node));
      if (this.#mayWrite || now.monotonicMs - this.#firstConfirmedMs < this.#config.confirmAllMs) return [];
    }
    // The wait has timed out with only some confirmations, or with none. Either way, only a new id is safe.
    const effects = this.takeNewOrigin("unconfirmed", now);
    this.#mayWrite = true;
    return effects;
  }

  /** Whether this database may issue versions. */
  get mayWrite(): boolean {
    return this.#mayWrite;
  }

  /** Whether the check is unfinished or writes are still waiting. */
  get defersWrites(): boolean {
    return !this.#mayWrite || this.#deferred.length > 0;
  }

  defer(writes: readonly TicketedWrite[]): void {
    this.#deferred.push(writes);
  }

  /** The next group of writes that may be committed now. */
  takeDeferred(): readonly TicketedWrite[] | undefined {
    return this.#mayWrite ? this.#deferred.shift() : undefined;
  }

  /**
   * Handles a peer's report of the versions that it holds: counts the report as a confirmation, and then checks it.
   * Counting first is safe. If the check exposes an old copy, the database takes a new id, which needs no confirmation.
   */
  onHoldings(peer: NodeId, theirs: HoldingLookup, isFetchingFromPeer: boolean, now: Now): ReplicaEffect[] {
    // The versions that are being fetched from the peer may reveal further members that must confirm. The peer's
    // confirmation therefore counts only once those versions have arrived (`onAnswered`).
    if (isFetchingFromPeer) this.#awaitedPeers.add(peer);
    else this.#confirm(peer, now);
    const ourLastVersionAtPeer = theirs.get(this.#database.origin)?.head ?? 0;
    return this.checkOwnVersionAtPeer(ourLastVersionAtPeer, now);
  }

  /** Counts the peer's confirmation, now that the versions requested from that peer have arrived. */
  onAnswered(peer: NodeId, now: Now): void {
    const wasAwaited = this.#awaitedPeers.delete(peer);
    if (wasAwaited) this.#confirm(peer, now);
  }

  /** Records that this database has caught up with the peer, which also counts as the peer's confirmation. */
  onSynced(peer: NodeId, now: Now): void {
    this.#isCaughtUp = true;
    this.isDiskUnconfirmed = false;
    this.#confirm(peer, now);
  }

  #confirm(peer: NodeId, now: Now): void {
    this.#confirmedPeers.add(peer);
    this.#firstConfirmedMs ??= now.monotonicMs;
  }

  /** Handles a peer's disconnection. If writes are still waiting, the peer must confirm again when it reconnects. */
  forgetPeer(peer: NodeId): void {
    this.#awaitedPeers.delete(peer);
    if (!this.#mayWrite) this.#confirmedPeers.delete(peer);
  }

  // Step 3: keep watching for lost versions, and for a fork, in which one number was used for two transactions.

  /**
   * Checks a version of this database's origin that a peer knows of, and takes a new id if it is missing here. A disk
   * that was restored to version 7 is only an old copy until it writes a second version 8. Its history has then forked.
   */
  checkOwnVersionAtPeer(version: number, now: Now): ReplicaEffect[] {
    // `VERSION_MAX` is not a real version: earlier releases use it to record a lost writer.
    if (version <= this.#lastIssuedVersion || version === VERSION_MAX) return [];
    const hasWrittenSinceStart = this.#lastIssuedVersion !== this.#lastVersionAtStart;
    return hasWrittenSinceStart ? this.#onFork(version, now) : this.takeNewOrigin("old-copy", now);
  }

  /** Checks a peer's hashes of this database's transactions, and takes a new id if they differ from ours. */
  checkOwnHashesAtPeer(links: readonly OriginLink[], now: Now): ReplicaEffect[] {
    const link = links.find(({ origin }) => origin === this.#database.origin);
    if (link === undefined) return [];
    if (link.version > this.#lastIssuedVersion) return this.checkOwnVersionAtPeer(link.version, now);
    const localHash = this.#database.chains.own(link.version);
    const historiesDiffer = localHash !== undefined && localHash !== link.chain;
    return historiesDiffer ? this.#onFork(link.version, now) : [];
  }

  /** Saves the last version that both histories share, given a version at which they differ, and takes a new id. */
  #onFork(version: number, now: Now): ReplicaEffect[] {
    const { lineage, origin } = this.#database;
    // If this process started at version 7, a mismatch at 9 is blamed on its own writes, so 1 to 7 are shared.
    const hasForkedSinceStart = version > this.#lastVersionAtStart;
    // An older fork may have begun anywhere, so no version counts as shared.
    const lastSharedVersion = hasForkedSinceStart ? this.#lastVersionAtStart : 0;
    lineage.setForks(new Map(lineage.forks).set(origin, lastSharedVersion));
    this.#hasForked = true;
    return this.takeNewOrigin("forked", now);
  }

  /** Returns whether a fork has been found since the last call. If so, the members have to merge their rows. */
  takeFork(): boolean {
    const hasForked = this.#hasForked;
    this.#hasForked = false;
    return hasForked;
  }
}

function hasUnusedId(database: DatabasePort): boolean {
  const hasWritten = latestVersion(database, database.origin) !== 0;
  if (hasWritten) return false;
  // A brand-new database has no writes either, and may keep its id. Only a database that has switched has earlier ids.
  const earlierIdsOfThisNode = database.held.originsOf(originNode(database.origin));
  return earlierIdsOfThisNode.length > 0;
}

/**
 * Tells a peer what this replica knows of the peer's own writes, for the peer's `checkOwnHashesAtPeer`. The latest link
 * of a hash chain stands for an origin's whole history.
 */
export function sendHistoryHashes(database: DatabasePort, peer: NodeId): ReplicaEffect[] {
  const links = database.held.originsOf(peer).flatMap((origin) => {
    const link = database.chains.latest(origin);
    return link === undefined ? [] : [{ origin, ...link }];
  });
  if (links.length === 0) return [];
  return [{ kind: "frame", to: peer, frame: { kind: "links", links: links.slice(-LINKS_MAX) } }];
}
