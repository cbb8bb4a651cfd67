/**
 * Decides whether a stored API token is still valid. A token is invalid if it has expired, if it or one of its issuers
 * has been revoked, or if it lacks a required signature (`Grant`) from an operator.
 *
 * The comments follow one example: Alice creates a token, and so is its issuer. Bob later revokes Alice's credential,
 * but keeps her token valid by "taking it over".
 */
import { createHash } from "node:crypto";
import { type AuthoritiesOf, extensionOf, type Grant, verifyGrant, takeoverOf, tokenId } from "@patina/security";
import { parseScope } from "../rights.ts";

/** Records who created a token. Tokens of earlier releases have no such record. */
export interface TokenOrigin {
  /** The creator's name, such as Alice. */
  readonly by: string;
  /** The ids of Alice's credential, of the credential that created hers, and so on. */
  readonly issuers: readonly string[];
  /** When the token was created, in Unix milliseconds. */
  readonly at: number;
  /** Alice's signature of the token. */
  readonly grant?: Grant | undefined;
  /**
   * Set if Bob has taken the token over. Holds his signature, and the token's expiry as of the takeover. Bob then also
   * replaces Alice in `issuers`.
   */
  readonly keeper?: (Grant & { readonly expiresMs: number }) | undefined;
}

/**
 * A later expiry time for a token. An extension is stored separately from the token's row. Another agent may just have
 * deleted that row, and rewriting the row would bring the token back.
 */
export interface Extension {
  /** The new expiry time, in Unix milliseconds. */
  readonly expiresMs: number;
  /** When the token was extended, in Unix milliseconds. */
  readonly at: number;
  readonly grant?: Grant | undefined;
}

/** A token as agents store it. The secret text is not stored, so a copy of the database does not reveal it. */
export interface StoredToken {
  readonly id: string;
  readonly name: string;
  /** The token's permission and any limit to certain apps, such as `read` or `read blog,shop`. */
  readonly right: string;
  /** The SHA-256 hash of the token's text, in hex. */
  readonly hash: string;
  /** The original expiry time, without extensions, in Unix milliseconds. */
  readonly expiresMs: number;
  readonly origin?: TokenOrigin | undefined;
  readonly extension?: Extension | undefined;
}

export interface TokenRules {
  readonly cluster: string;
  readonly authoritiesOf: AuthoritiesOf;
  readonly isRevoked: (id: string) => boolean;
  readonly wallMs: () => number;
  /**
   * Whether tokens with the `operate` permission need an operator's signature (`api.signed_operators`). Any member can
   * write a token's row, but cannot forge that signature.
   */
  readonly needsGrants?: boolean;
}

export interface CheckedToken {
  /** The token's own id, followed by those of its issuers. Revoking any of them invalidates the token. */
  readonly ids: readonly string[];
  /** The expiry time, including any extension, in Unix milliseconds. */
  readonly endMs: number;
  /**
   * Returns why the token is invalid now, or undefined if it is valid. It is cheap enough to call for every request.
   */
  readonly problem: () => string | undefined;
  /** Like `problem`, but ignores the expiry, and so reports only what an extension would not fix. */
  readonly problemIgnoringExpiry: () => string | undefined;
}

/** An expiry time in Unix milliseconds. `signers` has the id of the certificate that signed that time, if any. */
export interface Term {
  readonly endMs: number;
  readonly signers: readonly string[];
}

/**
 * Returns a token's issuers and expiry, and functions that test its validity. Cache the result only briefly, because
 * the signatures are verified just once, against the CAs that are valid now.
 */
export function checkToken(stored: StoredToken, rules: TokenRules): CheckedToken {
  const { isRevoked, wallMs } = rules;
  const isSignatureNeeded = needsOperatorSignature(stored, rules);
  const creationSigner = verifyCreationSignature(stored, rules);

  // Three events can set the token's expiry and signers. The first is its creation by Alice.
  const atCreation: Term = { endMs: stored.expiresMs, signers: "refused" in creationSigner ? [] : [creationSigner.id] };
  // The second is a takeover. Bob replaces Alice as the signer, so that revoking Alice leaves the token valid.
  const beforeExtension = expiryAfterTakeover(stored, rules) ?? atCreation;
  // The third is an extension, which postpones the expiry and may add a second signer.
  const afterExtension = expiryAfterExtension(
    stored.id,
    beforeExtension.endMs,
    stored.extension,
    isSignatureNeeded,
    rules,
  );
  const { endMs } = afterExtension;

  // Count the signers as issuers too. A member could delete Alice from the row's `issuers` to hide the token from her
  // revocation, but her signature would still name her.
  const ownId = tokenId(stored.id);
  const { issuers = [] } = stored.origin ?? {};
  const ids = [...new Set([ownId, ...beforeExtension.signers, ...afterExtension.signers, ...issuers])];

  const problemIgnoringExpiry = (): string | undefined => {
    const revokedId = ids.find(isRevoked);
    if (revokedId === ownId) return "the token was revoked";
    if (revokedId !== undefined) return `the token's issuer ${revokedId} was revoked`;
    // Even after a takeover, Alice's signature must be genuine. It does not matter here whether she was revoked.
    if (isSignatureNeeded && "refused" in creationSigner)
      return `the token needs an operator's signature, and ${creationSigner.refused}`;
    return undefined;
  };
  const problem = (): string | undefined =>
    wallMs() >= endMs ? `the token has expired at ${new Date(endMs).toISOString()}` : problemIgnoringExpiry();
  return { ids, endMs, problem, problemIgnoringExpiry };
}

export function needsOperatorSignature({ right }: StoredToken, { needsGrants }: TokenRules): boolean {
  return needsGrants === true && parseScope(right).right === "operate";
}

/** Returns the operator who signed the token at its creation, or why the token has no valid signature. */
function verifyCreationSignature(stored: StoredToken, rules: TokenRules): ReturnType<typeof verifyGrant> {
  const grant = stored.origin?.grant;
  if (grant === undefined) return { refused: "it has none" };
  return verifyGrant(grant, stored, rules.cluster, rules.authoritiesOf, rules.wallMs());
}

/** Returns the hash that stands for a token's text in data that an operator signs. The hash grants no access. */
export function fingerprintOf({ hash }: StoredToken): string {
  return createHash("sha256").update(hash).digest("hex");
}

/**
 * Applies an extension to the token's current expiry time, `endMs`. An extension is ignored if it does not postpone
 * the expiry, or if it lacks a required, valid signature. The returned `signers` has at most the extension's signer.
 */
export function expiryAfterExtension(
  id: string,
  endMs: number,
  extension: Extension | undefined,
  needsSignature: boolean,
  { cluster, authoritiesOf, wallMs }: TokenRules,
): Term {
  const unchanged = { endMs, signers: [] };
  if (extension === undefined || extension.expiresMs <= endMs) return unchanged;
  const { grant, expiresMs } = extension;
  if (!needsSignature) return { endMs: expiresMs, signers: [] };
  if (!grant) return unchanged;
  const signedData = extensionOf(id, expiresMs);
  const signer = verifyGrant(grant, signedData, cluster, authoritiesOf, wallMs());
  return "refused" in signer ? unchanged : { endMs: expiresMs, signers: [signer.id] };
}

/** Returns the expiry time and the signer if an operator has taken the token over with a valid signature. */
function expiryAfterTakeover(stored: StoredToken, { cluster, authoritiesOf, wallMs }: TokenRules): Term | undefined {
  const takeover = stored.origin?.keeper;
  if (takeover === undefined) return undefined;
  const signedData = takeoverOf(stored.id, fingerprintOf(stored), takeover.expiresMs);
  const signer = verifyGrant(takeover, signedData, cluster, authoritiesOf, wallMs());
  return "refused" in signer ? undefined : { endMs: takeover.expiresMs, signers: [signer.id] };
}
