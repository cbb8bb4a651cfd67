/**
 * An API caller proves its identity with a token or a certificate. Hashes and signatures are slow, so their results are
 * cached, but the credential is still judged at every request. This file has what both kinds of credential share.
 */
import type { Addressee } from "@patina/security";
import type { Caller } from "../rights.ts";
import type { ValidityPeriod } from "./expiry-warnings.ts";
import type { StoredToken, TokenRules } from "./token-check.ts";

/** A verified caller, or the reason why its credential was rejected. */
export type Identified = Caller | { readonly refused: string };

/** The most verified credentials that each cache holds. An evicted credential is verified again at its next use. */
const CACHED_MAX = 10_000;

/** A credential that a request has used. For a client certificate, `id` is the id under which it would be revoked. */
export type UsedCredential =
  | { readonly kind: "token"; readonly id: string }
  | ({ readonly kind: "certificate"; readonly id: string; readonly name: string } & ValidityPeriod);

export interface IdentifierOptions extends TokenRules {
  readonly tokenOf: (id: string) => StoredToken | undefined;
  /** Whether a signed header was addressed to another port of this host, and so perhaps to a second agent here. */
  readonly isNeighbour?: (addressee: Addressee) => boolean;
  /** Records that a credential is in use. It runs for every request and recheck of a stream, so it has to be cheap. */
  readonly onUsed?: (used: UsedCredential) => void;
}

/** Adds an entry to a cache, and evicts the oldest entry if the cache is full. */
export function remember<T>(cache: Map<string, T>, key: string, value: T): void {
  const [oldest] = cache.keys();
  if (cache.size >= CACHED_MAX && oldest !== undefined) cache.delete(oldest);
  cache.set(key, value);
}
