/**
 * Remembers recent hashes of this database's history, so that a cloned database can be detected. A database numbers its
 * transactions as versions. A _link_ is a version number together with `chain`, a hash of that transaction and all
 * before it. Members compare links when they connect. If a peer has another hash for one of our versions, a second copy
 * of this database has been writing under the same id.
 */
import type { OriginId } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Link } from "./hash-chain.js";
import { SharedStatement } from "../sqlite/shared-statement.js";
import type { Origins } from "./origins.js";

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
  readonly origins: Pick<Origins, "link">;
  /** The origin (writer id) of this database's own transactions. */
  readonly self: OriginId;
}

export class Chains {
  readonly #parts: ChainsParts;

  constructor(parts: ChainsParts) {
    this.#parts = parts;
  }

  /**
   * Returns the link of an origin's latest version. The hash covers the transaction's original bytes, so the link is
   * undefined if we missed the original, and a peer later sent us only the rows that remained of it.
   */
  latest(origin: OriginId): Link | undefined {
    const link = this.#parts.origins.link(origin);
    // Version 0 is the placeholder link of an origin that has not written anything.
    return link?.version === 0 ? undefined : link;
  }

  /** The hash at a version that this database issued; undefined if its link is no longer kept. */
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
