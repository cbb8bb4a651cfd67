/** Judges a stored token: its expiry, its issuers, and the operator's signature where the cluster asks for one. */
import { createHash } from "node:crypto";
import { type AuthoritiesOf, extensionOf, type Grant, grantedBy, keepingOf, tokenId } from "@patina/security";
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
  /** The signature of an operator who took the token over, and the end that it had then. */
  readonly keeper?: (Grant & { readonly expiresMs: number }) | undefined;
}

/** A later end for a token. It is a record of its own, so writing it cannot bring back a token that was deleted elsewhere. */
export interface Extension {
  /** Both in Unix ms. */
  readonly expiresMs: number;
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
  /** The end that it was made with; Unix ms. */
  readonly expiresMs: number;
  readonly origin?: TokenOrigin | undefined;
  readonly extension?: Extension | undefined;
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
  /** With its extension; Unix ms. */
  readonly endMs: number;
  /** Why it is refused now; undefined while it holds. Cheap enough for each request. */
  readonly problem: () => string | undefined;
  /** Like `problem`, without the expiry: what no extension mends. */
  readonly defect: () => string | undefined;
}

export function checkToken(stored: StoredToken, rules: TokenRules): CheckedToken {
  const { cluster, authoritiesOf, isRevoked, wallMs } = rules;
  const { grant, issuers = [] } = stored.origin ?? {};
  const isNeeded = needsGrant(stored, rules);
  const signer = grant === undefined ? { refused: "it has none" } : grantedBy(grant, stored, cluster, authoritiesOf);
  const kept = keepingIn(stored, rules);
  const signers = kept?.signers ?? ("refused" in signer ? [] : [signer.id]);
  const term = termOf(stored.id, kept?.endMs ?? stored.expiresMs, stored.extension, isNeeded, rules);
  const { endMs } = term;
  // A member could write other issuers into the row, but not another signature.
  const ids = [...new Set([tokenId(stored.id), ...signers, ...term.signers, ...issuers])];
  const defect = (): string | undefined => {
    const revoked = ids.find(isRevoked);
    if (revoked !== undefined)
      return revoked === ids[0] ? "the token was revoked" : `the token's issuer ${revoked} was revoked`;
    return isNeeded && "refused" in signer
      ? `the token needs an operator's signature, and ${signer.refused}`
      : undefined;
  };
  const problem = (): string | undefined =>
    wallMs() >= endMs ? `the token has expired at ${new Date(endMs).toISOString()}` : defect();
  return { ids, endMs, problem, defect };
}

export function needsGrant({ right }: StoredToken, { needsGrants }: TokenRules): boolean {
  return needsGrants === true && parseScope(right).right === "operate";
}

/** Stands for a token's text in what an operator signs, and opens nothing. */
export function fingerprintOf({ hash }: StoredToken): string {
  return createHash("sha256").update(hash).digest("hex");
}

/** An end in Unix ms, and the certificate that answers for it if one has to. */
export interface Term {
  readonly endMs: number;
  readonly signers: readonly string[];
}

/** An extension counts if it is later than `endMs`, and has an operator's signature where that `isSigned`. */
export function termOf(
  id: string,
  endMs: number,
  extension: Extension | undefined,
  isSigned: boolean,
  { cluster, authoritiesOf }: TokenRules,
): Term {
  const unchanged = { endMs, signers: [] };
  if (extension === undefined || extension.expiresMs <= endMs) return unchanged;
  const { grant, expiresMs } = extension;
  if (!isSigned) return { endMs: expiresMs, signers: [] };
  const signer = grant && grantedBy(grant, extensionOf(id, expiresMs), cluster, authoritiesOf);
  return signer === undefined || "refused" in signer ? unchanged : { endMs: expiresMs, signers: [signer.id] };
}

/** Undefined unless an operator has taken the token over with a valid signature. */
function keepingIn(stored: StoredToken, { cluster, authoritiesOf }: TokenRules): Term | undefined {
  const keeper = stored.origin?.keeper;
  if (keeper === undefined) return undefined;
  const granted = keepingOf(stored.id, fingerprintOf(stored), keeper.expiresMs);
  const signer = grantedBy(keeper, granted, cluster, authoritiesOf);
  return "refused" in signer ? undefined : { endMs: keeper.expiresMs, signers: [signer.id] };
}
