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
import type { DatabasePort } from "../ports.js";
import { missingDependencies } from "./held.js";
import type { ReplicaEffect } from "./replica-effect.js";

export class DependencyExchange {
  readonly #database: DatabasePort;
  #pending = new Map<OriginId, number>();

  constructor(database: DatabasePort) {
    this.#database = database;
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

  /** The dependencies that the database must record together with the next changes. */
  get pending(): Heads {
    return this.#pending;
  }

  clearPending(): void {
    this.#pending = new Map();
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
