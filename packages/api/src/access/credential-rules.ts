/**
 * What the authentication of tokens and of certificates has in common: its result, the look-ups that the daemon
 * provides for it, and the rule that even a cached caller is checked for expiry and revocation at every request.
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
  /** True for another port of this agent's host, where an agent of the other tier may listen. */
  readonly isNeighbour?: (addressee: Addressee) => boolean;
  /** Is called for every request, and for every periodic check of an open stream, so it has to be cheap. */
  readonly onUsed?: (used: UsedCredential) => void;
}

/** Returns the caller, unless its credential has become invalid since it was verified. */
export function ifStillValid(caller: Caller): Identified {
  const refused = caller.whyEnded?.();
  return refused === undefined ? caller : { refused };
}
