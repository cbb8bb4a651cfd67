/**
 * Maintains a token's _issuers_: the credential that created it, and that credential's own issuers. Revoking any
 * issuer revokes the token, unless the token is _transferred_. For example, Ann created a proxy's token, and has left.
 * Bob revokes her certificate but asks to keep the token, so his credential replaces hers among its issuers.
 *
 * A cluster can also require that tokens with the `operate` permission are signed with an operator's certificate
 * (`needsOperatorSignature`). Ann's signature becomes worthless, so Bob must then send his own with the transfer.
 */
import {
  checkToken,
  type KeptTokens,
  needsOperatorSignature,
  type StoredToken,
  type TokenOrigin,
  type TokenRules,
} from "@patina/api";
import { AppError, type RowWrite } from "@patina/base";
import { SIGNING_HINT } from "./extending.ts";
import { originRow } from "./token-rows.ts";

/**
 * The most issuers that a token records. A longer chain keeps its original issuer (a person or a host) and the most
 * recent ones.
 */
const ISSUERS_MAX = 32;

interface Transfer {
  /** The issuer that is being revoked. */
  readonly revokedId: string;
  /** The caller's credential and its issuers, which take the token over. */
  readonly callerIds: readonly string[];
  /** The caller's signature of the token, if the caller has sent one. */
  readonly signed: KeptTokens[number]["signed"];
}

/**
 * Returns the row that transfers a token. Throws `bad-request` if the token would still depend on the revoked issuer,
 * or would not stay valid for as long as before.
 */
export function transferRow(token: StoredToken, transfer: Transfer, rules: TokenRules): RowWrite {
  const { revokedId, callerIds } = transfer;
  const origin = originAfterTransfer(token, transfer, rules);
  const before = checkToken(token, rules);
  const after = checkToken({ ...token, origin }, rules);
  const { ids: requiredCredentials } = after; // Revoking any of these would invalidate the transferred token.
  const dependsOnRevoked = requiredCredentials.includes(revokedId);
  const isAsValidAsBefore = (): boolean =>
    after.endMs >= before.endMs && after.problemIgnoringExpiry() === before.problemIgnoringExpiry();
  if (!dependsOnRevoked && isAsValidAsBefore()) return originRow(token.id, origin);
  const why = callerIds.includes(revokedId)
    ? "the caller's own credential would be revoked too"
    : "it needs another operator's signature";
  throw new AppError("bad-request", `the token ${token.id} cannot be kept: ${why}`, { hint: SIGNING_HINT });
}

/** A token's `origin` is the record of who created it (`by`) and when (`at`), with its issuers and signatures. */
function originAfterTransfer(token: StoredToken, transfer: Transfer, rules: TokenRules): TokenOrigin {
  const { revokedId, callerIds, signed } = transfer;
  const { by = "", at = 0, issuers = [], grant } = token.origin ?? {};
  const remainingIssuers = issuers.filter((issuer) => issuer !== revokedId);
  const unsigned = { by, at, issuers: joinIssuers(remainingIssuers, callerIds) };
  // Drop signatures that are not required. Earlier releases check only Ann's, and would reject the token because of it.
  if (!needsOperatorSignature(token, rules)) return unsigned;
  // `grant` is the creator's signature (Ann's), and `keeper` is that of the operator who takes over (Bob's).
  const keeper = signed && {
    certificate: signed.certificate,
    signature: signed.signature,
    at: signed.at,
    expiresMs: signed.expires_ms,
  };
  return { ...unsigned, grant, keeper };
}

/**
 * Combines two chains of issuers. If they are too long together, each is shortened separately, so that revoking the
 * most recent or the original issuer of either chain still revokes the token.
 */
function joinIssuers(first: readonly string[], second: readonly string[]): readonly string[] {
  const all = [...new Set([...first, ...second])];
  if (all.length <= ISSUERS_MAX) return all;
  const shortSecond = limitIssuers(second, ISSUERS_MAX / 2);
  const shortFirst = limitIssuers(first, ISSUERS_MAX - shortSecond.length);
  return [...new Set([...shortFirst, ...shortSecond])];
}

/** Expects the most recent issuer first, and the original issuer last. */
export function limitIssuers(ids: readonly string[], countMax = ISSUERS_MAX): readonly string[] {
  if (ids.length <= countMax) return ids;
  const mostRecent = ids.slice(0, countMax - 1);
  const original = ids.slice(-1);
  return [...mostRecent, ...original];
}
