/**
 * Handles the `repairing` frame, in which members tell each other about dependencies (see `VersionsPort.dependencies`).
 *
 * The frame lists the highest needed version of each origin, and has two uses:
 *
 * - It precedes rebuilt changes. Their dependencies wait here until they are stored together with those changes.
 * - It reminds a peer which of its own versions are still needed. The peer either sends them, or learns that its disk
 *   was restored from an old copy. This class sends such reminders, but does not act on those that arrive.
 */
import { type Heads, type NodeId, type OriginId, originNode, VERSION_MAX } from "@patina/base";
import type { Inbox } from "@patina/gossip";
import type { DatabasePort } from "../ports.ts";
import { missingDependencies } from "./held.ts";
import type { ReplicaEffect } from "./replica-effect.ts";

export class DependencyExchange {
  readonly #database: DatabasePort;
  readonly #inbox: Inbox;
  #pending = new Map<OriginId, number>();
  /** The recorded dependencies on origins that still have changes in the inbox, such as future-dated ones. */
  #ofWaitingChanges: Heads = new Map();

  constructor(database: DatabasePort, inbox: Inbox) {
    this.#database = database;
    this.#inbox = inbox;
  }

  onReceived(dependencies: Heads): void {
    const ownOrigin = this.#database.origin;
    const ownNode = originNode(ownOrigin);
    // A reminder names only this node's databases. No changes follow it, so there is nothing to record.
    const isReminder = [...dependencies.keys()].every((origin) => originNode(origin) === ownNode);
    if (isReminder) return;
    for (const [origin, version] of dependencies) {
      if (origin !== ownOrigin) this.#pending.set(origin, Math.max(version, this.#pending.get(origin) ?? 0));
    }
  }

  /**
   * The dependencies that the database must record together with changes of these origins. A change that has waited in
   * the inbox brings its dependencies again, because the database may have given them up for lost meanwhile.
   */
  dueWith(origins: readonly OriginId[]): Heads {
    const hasWaited = origins.some((origin) => this.#ofWaitingChanges.has(origin));
    return hasWaited ? this.#withThoseOfWaitingChanges() : this.#pending;
  }

  /** Call this once the database has recorded the dependencies. */
  clearPending(): void {
    if (this.#pending.size === 0 && this.#ofWaitingChanges.size === 0) return;
    const isWaiting = (origin: OriginId): boolean => !this.#inbox.bufferedVersions(origin).isEmpty;
    this.#ofWaitingChanges = new Map([...this.#withThoseOfWaitingChanges()].filter(([origin]) => isWaiting(origin)));
    this.#pending = new Map();
  }

  #withThoseOfWaitingChanges(): Heads {
    const all = new Map(this.#pending);
    for (const [origin, version] of this.#ofWaitingChanges) all.set(origin, Math.max(version, all.get(origin) ?? 0));
    return all;
  }

  remindWriter(peer: NodeId): ReplicaEffect[] {
    // `VERSION_MAX` is not a real version: earlier releases use it to record a lost writer.
    const neededFromPeer = missingDependencies(this.#database).filter(
      ([origin, version]) => version !== VERSION_MAX && originNode(origin) === peer,
    );
    if (neededFromPeer.length === 0) return [];
    return [{ kind: "frame", to: peer, frame: { kind: "repairing", dependencies: new Map(neededFromPeer) } }];
  }
}
