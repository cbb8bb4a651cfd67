/**
 * Keeps a database that was restored from an old copy of its disk from reusing version numbers. A database numbers its
 * transactions as versions, under an id called its origin. If a disk image is taken at version 7 and restored after
 * version 9, the database would issue a second version 8, which no member could tell from the first.
 *
 * After a restart, local writes therefore wait until the other members confirm that they hold no later version of this
 * origin. In any doubt, the database takes a new origin id ("renews"), which is always safe. It then fetches the
 * missing versions of its old id like those of any other member.
 */
import { type HoldingLookup, type NodeId, type Now, originNode } from "@patina/base";
import type { OriginLink } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { RenewReason, TicketedWrite } from "../protocol.js";
import { PeerConfirmations } from "./peer-confirmations.js";
import { event, type ReplicaEffect } from "./replica-effect.js";
import { OwnHistory } from "./own-history.js";
import { hasUnusedId, reasonToRenewAtStart } from "./startup-id-checks.js";

export class StaleDiskCheck {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** Compares the versions that this database has issued with those that a peer knows of. */
  readonly #history: OwnHistory;
  #mayWrite: boolean;
  /** Whether this database has caught up with at least one peer since the start. */
  #isCaughtUp = false;
  /** When `allowWritesIfWaitOver` was first called, on the monotonic clock. */
  #startedMs: number | undefined;
  /** When the database last took a new id. Undefined if it has kept its id. */
  #renewedMs: number | undefined;
  /** The nodes that had already been removed from the cluster when this process started. */
  readonly #evictedAtStart: ReadonlySet<NodeId>;
  readonly #confirmations: PeerConfirmations;
  /** The groups of local writes that are waiting, in order of arrival. The daemon limits their number. */
  readonly #deferred: (readonly TicketedWrite[])[] = [];
  /** Whether writes began without a single peer's confirmation. Cleared once this database catches up with a peer. */
  isUnconfirmed = false;

  /** `hasPeers` says whether there are seeds or known members. A database without peers has nobody to wait for. */
  constructor(database: DatabasePort, config: AgentConfig, hasPeers: boolean) {
    this.#database = database;
    this.#config = config;
    this.#confirmations = new PeerConfirmations(config);
    this.#history = new OwnHistory(database);
    const isAlone = !hasPeers && database.members.roster().every((node) => node === originNode(database.origin));
    // A database with no writes under its id need not wait, because it gets an id that no copy has used: either the id
    // was just created, or `replaceUnusedId` will replace it.
    this.#mayWrite = this.#history.wasEmptyAtStart || isAlone;
    this.#evictedAtStart = new Set(database.members.evicted());
  }

  /** Throws `store-failed`. */
  takeNewOrigin(reason: RenewReason, now: Now): ReplicaEffect[] {
    this.#database.renew();
    this.#history.onNewId();
    this.#renewedMs = now.monotonicMs;
    return [event({ kind: "renewed", origin: this.#database.origin, reason })];
  }

  #renewIfNeeded(reason: RenewReason | undefined, now: Now): ReplicaEffect[] {
    return reason === undefined ? [] : this.takeNewOrigin(reason, now);
  }

  // Step 1: checks at startup, which need no peer. They may throw `store-failed`.

  /**
   * Replaces an id that an earlier run took, if this disk shows no write under it. The disk may be a copy from just
   * before that run's first write. Replacing an unused id costs the other members nothing, and emits no event.
   */
  replaceUnusedId(): void {
    if (hasUnusedId(this.#database)) this.#database.renew();
  }

  /**
   * Takes a new id if the database has moved to another address or directory, or is older than its own backups. Also
   * takes a new id if nothing can confirm the disk, because the backups are unreachable and no member will be asked.
   */
  renewIfPossiblyCopied(now: Now): ReplicaEffect[] {
    const willMembersCheck = !this.#mayWrite;
    return this.#renewIfNeeded(reasonToRenewAtStart(this.#database, willMembersCheck), now);
  }

  // Step 2: hold back writes until the members have confirmed.

  /** Returns the nodes that may hold versions which this disk has lost: the members, and any evicted since startup. */
  nodesThatMustConfirm(): NodeId[] {
    const { members } = this.#database;
    return [...members.roster(), ...members.evicted().filter((node) => !this.#evictedAtStart.has(node))];
  }

  /** `members` are the other nodes that must confirm. If they take too long, the database takes a new id. */
  allowWritesIfWaitOver(members: readonly NodeId[], now: Now): ReplicaEffect[] {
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
    // The wait has timed out with only some confirmations, or with none. Either way, only a new id is safe.
    if (state === "none-confirmed") this.isUnconfirmed = true;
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
    if (isFetchingFromPeer) this.#confirmations.awaitResponse(peer);
    else this.#confirmations.confirm(peer, now);
    const ourLastVersionAtPeer = theirs.get(this.#database.origin)?.head ?? 0;
    return this.checkOwnVersionAtPeer(ourLastVersionAtPeer, now);
  }

  /** Counts the peer's confirmation, now that the versions requested from that peer have arrived. */
  onAnswered(peer: NodeId, now: Now): void {
    this.#confirmations.onResponse(peer, now);
  }

  /** Records that this database has caught up with the peer, which also counts as the peer's confirmation. */
  onSynced(peer: NodeId, now: Now): void {
    this.#isCaughtUp = true;
    this.isUnconfirmed = false;
    this.#confirmations.confirm(peer, now);
  }

  /** Handles a peer's disconnection. If writes are still waiting, the peer must confirm again when it reconnects. */
  forgetPeer(peer: NodeId): void {
    this.#confirmations.stopAwaiting(peer);
    if (!this.#mayWrite) this.#confirmations.revoke(peer);
  }

  // Step 3: keep watching for lost versions, and for a fork, in which one number was used for two transactions.

  /** Checks a version of this database's origin that a peer knows of, and takes a new id if it is missing here. */
  checkOwnVersionAtPeer(version: number, now: Now): ReplicaEffect[] {
    return this.#renewIfNeeded(this.#history.checkVersion(version), now);
  }

  /** Checks a peer's hashes of this database's transactions, and takes a new id if they differ from ours. */
  checkOwnHashesAtPeer(links: readonly OriginLink[], now: Now): ReplicaEffect[] {
    return this.#renewIfNeeded(this.#history.checkHashes(links), now);
  }

  /** Returns whether a fork has been found since the last call. If so, the members have to merge their rows. */
  takeFork(): boolean {
    return this.#history.takeFork();
  }
}
