/** Judges a stored token: its expiry, its issuers, and the operator's signature where the cluster asks for one. */
import { type AuthoritiesOf, type Grant, grantedBy, tokenId } from "@patina/security";
import { parseScope } from "../rights.js";

/** Who made a token. Tokens of earlier releases have no such record. */
export interface TokenOrigin {
  /** The caller's name. */
  readonly by: string;
  /** The ids of the caller's credential and of its issuers. */
  readonly issuers: readonly string[];
  /** Unix ms. */
  readonly at: number;
  readonly grant?: Grant | undefined;
}

/** A token as agents store it. A copy of the database does not have its text. */
export interface StoredToken {
  readonly id: string;
  readonly name: string;
  /** As `scopeText` writes it. */
  readonly right: string;
  /** SHA-256 in hex. */
  readonly hash: string;
  /** Unix ms. */
  readonly expiresMs: number;
  readonly origin?: TokenOrigin | undefined;
}

export interface TokenRules {
  readonly cluster: string;
  readonly authoritiesOf: AuthoritiesOf;
  readonly isRevoked: (id: string) => boolean;
  readonly wallMs: () => number;
  /** A token with the right `operate` needs an operator's signature. */
  readonly needsGrants?: boolean;
}

export interface CheckedToken {
  /** Its own id, then those of its issuers. */
  readonly ids: readonly string[];
  /** Why it is refused now; undefined while it holds. Cheap enough for each request. */
  readonly problem: () => string | undefined;
}

export function checkToken(stored: StoredToken, rules: TokenRules): CheckedToken {
  const { cluster, authoritiesOf, isRevoked, wallMs, needsGrants = false } = rules;
  const { grant, issuers = [] } = stored.origin ?? {};
  const isNeeded = needsGrants && parseScope(stored.right).right === "operate";
  const signer = grant === undefined ? { refused: "it has none" } : grantedBy(grant, stored, cluster, authoritiesOf);
  // A member could write other issuers into the row, but not another signature.
  const ids = [...new Set([tokenId(stored.id), ...("refused" in signer ? [] : [signer.id]), ...issuers])];
  const problem = (): string | undefined => {
    if (wallMs() >= stored.expiresMs) return `the token has expired at ${new Date(stored.expiresMs).toISOString()}`;
    const revoked = ids.find(isRevoked);
    if (revoked !== undefined)
      return revoked === ids[0] ? "the token was revoked" : `the token's issuer ${revoked} was revoked`;
    return isNeeded && "refused" in signer
      ? `the token needs an operator's signature, and ${signer.refused}`
      : undefined;
  };
  return { ids, problem };
}
