/**
 * An API caller proves its identity with a token or a certificate. Verifying either is slow, so the result is cached,
 * but expiry and revocation are still checked at every request. This file has what both kinds of credential share.
 */
import type { Addressee } from "@patina/security";
import type { Caller } from "../rights.js";
import type { ValidityPeriod } from "./expiry-warnings.js";
import type { StoredToken, TokenRules } from "./token-check.js";

/** A verified caller, or the reason why its credential was rejected. */
export type Identified = Caller | { readonly refused: string };

/** The most verified credentials that each cache holds. An evicted credential is verified again at its next use. */
export const CACHED_MAX = 10_000;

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

/** Returns the caller, unless its credential has become invalid since it was verified. */
export function ifStillValid(caller: Caller): Identified {
  const refused = caller.whyEnded?.();
  return refused === undefined ? caller : { refused };
}
