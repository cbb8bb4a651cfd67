/**
 * Keeps a database that was restored from an old copy of its disk from reusing version numbers. A database numbers its
 * transactions as versions, under an id called its origin. If a disk image is taken at version 7 and restored after
 * version 9, the database would issue a second version 8, which no member could tell from the first.
 *
 * After a restart, local writes therefore wait until the other members confirm that they hold no later version of this
 * origin. In any doubt, the database takes a new origin id (`renew`), which is always safe. It then fetches the missing
 * versions of its old id like those of any other member.
 */
import { type HoldingLookup, type NodeId, type Now, originNode, VERSION_MAX } from "@patina/base";
import type { OriginLink } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { RenewReason, TicketedWrite } from "../protocol.js";
import { PeerConfirmations } from "./peer-confirmations.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class StaleDiskCheck {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** The last version that this database had issued when the process started, or 0 after it has taken a new id. */
  #lastVersionAtStart: number;
  #mayWrite: boolean;
  #isCaughtUp = false;
  /** When `decide` was first called, on the monotonic clock. */
  #startedMs: number | undefined;
  /** When the database last took a new id. Undefined if it has kept its id. */
  #renewedMs: number | undefined;
  /** The nodes that had already been removed from the cluster when this process started. */
  readonly #evictedAtStart: ReadonlySet<NodeId>;
  #hasForked = false;
  readonly #confirmations: PeerConfirmations;
  /** Groups of local writes that wait, in order of arrival. The driver limits their number. */
  readonly #deferred: (readonly TicketedWrite[])[] = [];
  /** Writes are accepted although no peer has confirmed this database. */
  isUnconfirmed = false;

  /** `hasPeers` says whether there are seeds or known members. Without any, nobody can have seen another copy. */
  constructor(database: DatabasePort, config: AgentConfig, hasPeers: boolean) {
    this.#database = database;
    this.#config = config;
    this.#confirmations = new PeerConfirmations(config);
    this.#lastVersionAtStart = this.#lastIssuedVersion;
    const isAlone = !hasPeers && database.members.roster().every((node) => node === originNode(database.origin));
    // A database that has issued no versions under its id needs no confirmation.
    this.#mayWrite = this.#lastVersionAtStart === 0 || isAlone;
    this.#evictedAtStart = new Set(database.members.evicted());
  }

  get #lastIssuedVersion(): number {
    return this.#database.held.get(this.#database.origin)?.head ?? 0;
  }

  /** Switches the database to a new origin id. Throws `store-failed`. */
  renew(reason: RenewReason, now: Now): ReplicaEffect[] {
    this.#database.renew();
    this.#lastVersionAtStart = 0;
    this.#renewedMs = now.monotonicMs;
    return [event({ kind: "renewed", origin: this.#database.origin, reason })];
  }

  // Step 1: checks at startup, which need no peer.

  /**
   * Replaces an id that an earlier run took but, according to this disk, never used. Such an id needs no confirmation,
   * yet the disk may have been copied just before its first write. An unused id costs the other members nothing.
   * Throws `store-failed`.
   */
  replaceUnusedId(): void {
    const node = originNode(this.#database.origin);
    if (this.#lastIssuedVersion !== 0) return;
    const hadEarlierIds = this.#database.held.originsOf(node).length > 0;
    if (hadEarlierIds) this.#database.renew();
  }

  /**
   * Takes a new id at startup if the database has moved, or the checkpoints suggest an old copy. Throws `store-failed`.
   */
  renewIfPossiblyCopied(now: Now): ReplicaEffect[] {
    const { hasMoved, storeDoubt: checkpointVerdict } = this.#database.lineage;
    // A database at another address or in another directory may be a clone, which members would confirm as well.
    if (hasMoved) return this.renew("moved", now);
    // For a member that has never had peers, the checkpoints in the object store are the only evidence.
    const isBehindOwnCheckpoints = checkpointVerdict === "old-copy";
    if (isBehindOwnCheckpoints) return this.renew("old-copy", now);
    // An unreachable object store matters only if no member is going to check this database either.
    const isStoreUnreachable = checkpointVerdict === "unconfirmed";
    const waitsForMembers = !this.#mayWrite;
    return isStoreUnreachable && !waitsForMembers ? this.renew("unconfirmed", now) : [];
  }

  // Step 2: hold back writes until the members have confirmed.

  /** The members, and nodes evicted since the start. Any of them may have received versions that this disk has lost. */
  nodesThatMustConfirm(): NodeId[] {
    const { members } = this.#database;
    return [...members.roster(), ...members.evicted().filter((node) => !this.#evictedAtStart.has(node))];
  }

  /** Decides whether writes may begin. `members` are all others that may hold versions of this database. */
  decide(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    if (this.#mayWrite) return [];
    this.#startedMs ??= now.monotonicMs;
    if (this.#renewedMs !== undefined) {
      // A new id needs no confirmation. Writes wait only for the database to catch up, and not for ever.
      const hasTimedOut = now.monotonicMs - this.#renewedMs >= this.#config.aloneAfterMs;
      this.#mayWrite = this.#isCaughtUp || hasTimedOut;
      return [];
    }
    const state = this.#confirmations.state(members, this.#startedMs, now);
    if (state === "waiting") return [];
    if (state === "all-confirmed") {
      this.#mayWrite = true;
      return [];
    }
    // The wait has timed out, so writing is safe only under a new id.
    if (state === "none-confirmed") this.isUnconfirmed = true;
    const effects = this.renew("unconfirmed", now);
    this.#mayWrite = true;
    return effects;
  }

  /** Whether this database may issue versions. */
  get mayWrite(): boolean {
    return this.#mayWrite;
  }

  /** Whether the check is unfinished or writes are still waiting. */
  get isPending(): boolean {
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
   * Handles a peer's report of the versions that it holds. The peer counts as having confirmed at once or, if we are
   * fetching missing versions from it, in `onAnswered`.
   */
  onHoldings(peer: NodeId, theirs: HoldingLookup, isFetchingFromPeer: boolean, now: Now): ReplicaEffect[] {
    if (isFetchingFromPeer) this.#confirmations.awaitResponse(peer);
    else this.#confirmations.confirm(peer, now);
    // Confirming before this check is harmless: if the check fails, we take a new id, and confirmations are ignored.
    const ourLastVersionAtPeer = theirs.get(this.#database.origin)?.head ?? 0;
    return this.onOwnVersion(ourLastVersionAtPeer, now);
  }

  /** The peer has finished the answer to our first request. */
  onAnswered(peer: NodeId, now: Now): void {
    this.#confirmations.onResponse(peer, now);
  }

  /** This database has caught up with the peer. */
  onSynced(peer: NodeId, now: Now): void {
    this.#isCaughtUp = true;
    this.isUnconfirmed = false;
    this.#confirmations.confirm(peer, now);
  }

  forgetPeer(peer: NodeId): void {
    this.#confirmations.stopAwaiting(peer);
    if (!this.#mayWrite) this.#confirmations.revoke(peer);
  }

  // Step 3: keep watching for lost versions, and for a fork, in which one number was used for two transactions.

  /** Checks a version of this database's origin that a peer knows of, and takes a new id if it is missing here. */
  onOwnVersion(version: number, now: Now): ReplicaEffect[] {
    // `VERSION_MAX` is not a real version: earlier releases use it to record a lost writer.
    if (version <= this.#lastIssuedVersion || version === VERSION_MAX) return [];
    // If nothing has been written since the start, no number has been reused yet. Otherwise, the histories have forked.
    const hasWrittenSinceStart = this.#lastIssuedVersion !== this.#lastVersionAtStart;
    return hasWrittenSinceStart ? this.#recordForkAndRenew(version, now) : this.renew("old-copy", now);
  }

  /** A link has a peer's hash (`chain`) of one origin's history up to a version. If ours differs, that is a fork. */
  onLinks(links: readonly OriginLink[], now: Now): ReplicaEffect[] {
    const link = links.find(({ origin }) => origin === this.#database.origin);
    if (link === undefined) return [];
    if (link.version > this.#lastIssuedVersion) return this.onOwnVersion(link.version, now);
    const localHash = this.#database.chains.own(link.version);
    const historiesDiffer = localHash !== undefined && localHash !== link.chain;
    return historiesDiffer ? this.#recordForkAndRenew(link.version, now) : [];
  }

  /** Records the last version that both histories share, and takes a new id. */
  #recordForkAndRenew(version: number, now: Now): ReplicaEffect[] {
    const { lineage, origin } = this.#database;
    // If this process started at version 7, a mismatch at 9 is blamed on its own writes, so 1 to 7 are shared.
    const hasForkedSinceStart = version > this.#lastVersionAtStart;
    // An older fork may have begun anywhere, so no version counts as shared.
    const lastSharedVersion = hasForkedSinceStart ? this.#lastVersionAtStart : 0;
    lineage.setForks(new Map(lineage.forks).set(origin, lastSharedVersion));
    this.#hasForked = true;
    return this.renew("forked", now);
  }

  /** Returns whether a fork has been found since the last call. If so, the members have to merge their rows. */
  takeFork(): boolean {
    const hasForked = this.#hasForked;
    this.#hasForked = false;
    return hasForked;
  }
}
