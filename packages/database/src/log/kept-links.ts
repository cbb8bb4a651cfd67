/**
 * Remembers recent hashes of this database's history, so that a cloned database can be detected.
 *
 * A database numbers its transactions (versions). A _link_ pairs a version with `chain`, a hash of that transaction and
 * all earlier ones. Members compare links when they connect. If a peer has a different hash for our version 7, a clone
 * of this database has written its own version 7 under our id.
 */
import type { OriginId } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Link } from "./hash-chain.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";
import type { Origins } from "./origins.ts";

/** How many links are kept. A peer that is further behind cannot be checked until it has caught up. */
const LINKS_MAX = 8192;

const PUT = new SharedStatement("INSERT OR REPLACE INTO _patina_links VALUES (?, ?, ?)");
const READ = new SharedStatement("SELECT chain FROM _patina_links WHERE slot = ? AND version = ?", (it) => it.pluck());
const FORGET = new SharedStatement("DELETE FROM _patina_links");

/** Stores a link in a ring of `LINKS_MAX` slots. Call it inside the transaction that issues the version. */
export function noteLink(db: Database, { version, chain }: Link): void {
  // SQLite's integers are signed, so the unsigned hash is converted here, and converted back in `Chains.own`.
  PUT.on(db).run(version % LINKS_MAX, version, BigInt.asIntN(64, chain));
}

export function forgetLinks(db: Database): void {
  FORGET.on(db).run();
}

interface ChainsParts {
  /** The database's connection for internal work. */
  readonly plain: Database;
  readonly origins: Pick<Origins, "latestHashLink">;
  /** The origin (writer id) of this database's own transactions. */
  readonly self: OriginId;
}

export class Chains {
  readonly #parts: ChainsParts;

  constructor(parts: ChainsParts) {
    this.#parts = parts;
  }

  /**
   * Returns the link of an origin's latest version, or undefined if the hash is unknown. Hashing needs the
   * transaction's original bytes. We lack those bytes if we missed the transaction, and a peer later sent only its
   * surviving rows.
   */
  latest(origin: OriginId): Link | undefined {
    const link = this.#parts.origins.latestHashLink(origin);
    // Version 0 is the placeholder link of an origin that has not written anything.
    return link?.version === 0 ? undefined : link;
  }

  /** Returns the hash of one of this database's own versions, or undefined if the link is no longer kept. */
  own(version: number): bigint | undefined {
    const { plain, self } = this.#parts;
    const latest = this.latest(self);
    if (latest?.version === version) return latest.chain;
    const chain = READ.on(plain)
      .safeIntegers(true)
      .get(version % LINKS_MAX, version) as bigint | undefined;
    return chain === undefined ? undefined : BigInt.asUintN(64, chain);
  }
}
