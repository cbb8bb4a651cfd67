/**
 * Compares the transactions that this database has written with what a peer knows of them. A database numbers its
 * transactions as versions, under an id called its origin. Suppose that it wrote versions 1-9, and then restarted from
 * a disk image that was taken at version 7:
 *
 * - As long as it has written nothing since, it is only an `old-copy`.
 * - Once it has written a second version 8, its history has `forked`.
 */
import { VERSION_MAX } from "@patina/base";
import type { OriginLink } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";

type Mismatch = "old-copy" | "forked";

export class OwnHistory {
  readonly #database: DatabasePort;
  /** The last version that this database had issued when the process started, or 0 after it has taken a new id. */
  #lastVersionAtStart: number;
  #hasForked = false;

  constructor(database: DatabasePort) {
    this.#database = database;
    this.#lastVersionAtStart = this.#lastIssuedVersion;
  }

  get #lastIssuedVersion(): number {
    return this.#database.held.get(this.#database.origin)?.head ?? 0;
  }

  get wasEmptyAtStart(): boolean {
    return this.#lastVersionAtStart === 0;
  }

  onNewId(): void {
    this.#lastVersionAtStart = 0;
  }

  /** Checks one of this database's version numbers that a peer knows of. */
  checkVersion(version: number): Mismatch | undefined {
    // `VERSION_MAX` is not a real version: earlier releases use it to record a lost writer.
    if (version <= this.#lastIssuedVersion || version === VERSION_MAX) return undefined;
    const hasWrittenSinceStart = this.#lastIssuedVersion !== this.#lastVersionAtStart;
    return hasWrittenSinceStart ? this.#recordFork(version) : "old-copy";
  }

  /** Each link has a peer's hash (`chain`) of one origin's history up to a version. */
  checkHashes(links: readonly OriginLink[]): Mismatch | undefined {
    const link = links.find(({ origin }) => origin === this.#database.origin);
    if (link === undefined) return undefined;
    if (link.version > this.#lastIssuedVersion) return this.checkVersion(link.version);
    const localHash = this.#database.chains.own(link.version);
    const historiesDiffer = localHash !== undefined && localHash !== link.chain;
    return historiesDiffer ? this.#recordFork(link.version) : undefined;
  }

  /** Saves the last version that both histories share, given a version at which they differ. */
  #recordFork(version: number): "forked" {
    const { lineage, origin } = this.#database;
    // If this process started at version 7, a mismatch at 9 is blamed on its own writes, so 1 to 7 are shared.
    const hasForkedSinceStart = version > this.#lastVersionAtStart;
    // An older fork may have begun anywhere, so no version counts as shared.
    const lastSharedVersion = hasForkedSinceStart ? this.#lastVersionAtStart : 0;
    lineage.setForks(new Map(lineage.forks).set(origin, lastSharedVersion));
    this.#hasForked = true;
    return "forked";
  }

  /** Returns whether a fork has been found since the last call. If so, the members have to merge their rows. */
  takeFork(): boolean {
    const hasForked = this.#hasForked;
    this.#hasForked = false;
    return hasForked;
  }
}
