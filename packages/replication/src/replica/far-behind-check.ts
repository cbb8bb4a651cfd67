/**
 * Decides whether this replica lacks so many of a peer's transactions (versions) that it should merge a snapshot of the
 * peer's rows instead of fetching them one by one.
 */
import { type Holdings, type Now, versionsBeyond } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { Offers } from "./offers.js";

export class FarBehindCheck {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** Is told of the missing versions, so that it can report those that never arrive. */
  readonly #offers: Offers;
  /** A merge has ended, and the versions written meanwhile are still being fetched. */
  #isCatchingUp = false;

  constructor(database: DatabasePort, config: AgentConfig, offers: Offers) {
    this.#database = database;
    this.#config = config;
    this.#offers = offers;
  }

  needsSnapshot(theirs: Holdings, now: Now): boolean {
    const missingCount = this.#recordAndCountMissing(theirs, now);
    const { snapshotFromVersions: normalLimit, snapshotAgainFromVersions: limitAfterMerge } = this.#config.gossip;
    if (missingCount <= normalLimit) this.#isCatchingUp = false;
    // A separate limit applies after a merge, so that the versions written meanwhile do not start another at once.
    const limit = this.#isCatchingUp ? limitAfterMerge : normalLimit;
    return missingCount > limit;
  }

  onMerged(): void {
    this.#isCatchingUp = true;
  }

  #recordAndCountMissing(peerVersionsByWriter: Holdings, now: Now): number {
    let missingCount = 0;
    for (const [writer, peerVersions] of peerVersionsByWriter) {
      const isThisDatabase = writer === this.#database.origin;
      if (isThisDatabase) continue;
      const missing = versionsBeyond(peerVersions, this.#database.held.get(writer));
      this.#offers.note(writer, missing, now);
      missingCount += missing.size;
    }
    return missingCount;
  }
}
