/**
 * Creates, finds, extends and revokes the API's bearer tokens. The database stores only their hashes, so a copy of the
 * database grants no access.
 *
 * A token is created with another credential: a token, a certificate or a host's identity. If certificate A creates
 * token B, and B creates token C, then A and B are both _issuers_ of C. Revoking either normally revokes C too.
 */
import {
  type Caller,
  checkToken,
  hashOf,
  type KeptTokens,
  needsOperatorSignature,
  newTokenText,
  scopeText,
  type StoredToken,
  type TokenRules,
  type TokensPort,
} from "@patina/api";
import { AppError, type RowWrite } from "@patina/base";
import { clusterFlag } from "@patina/health";
import { verifyGrant, tokenId as credentialIdOf } from "@patina/security";
import type { ReplicatedDatabase } from "@patina/database";
import { monotonicMs, newBytes } from "@patina/system";
import type { Revocations } from "./revocations.ts";
import { extensionFor, type WantedExtension } from "./extending.ts";
import { extensionRows, readToken, readTokens, tokenDeletions, tokenRows } from "./token-rows.ts";
import { limitIssuers, transferRow } from "./token-issuers.ts";

/**
 * How long tokens stay cached, even if their table does not change. A token's signatures are verified again when the
 * token is reread, which reveals a CA that has expired or was replaced.
 */
const CACHE_FOR_MS = 1000;

export interface TokensParts {
  readonly database: Pick<ReplicatedDatabase, "read">;
  readonly commit: (rows: readonly RowWrite[]) => Promise<void>;
  /** Replaces `commit` for revocations, which are accepted even while other writes are refused. */
  readonly commitRevocation?: TokensParts["commit"];
  readonly rules: TokenRules;
  readonly revocations: Revocations;
  readonly isJoinToken: (id: string) => boolean;
  /** This agent's host, which counts as the issuer for callers without a credential. */
  readonly host: { readonly id: string; readonly name: string };
}

type TokenRequest = Parameters<TokensPort["create"]>[0];

export class Tokens implements TokensPort {
  readonly #parts: TokensParts;
  /** Only existing tokens are cached, so requests with invented ids cannot make the cache grow. */
  readonly #cache = new Map<string, StoredToken>();
  #cachedSinceMs = -Infinity;

  constructor(parts: TokensParts) {
    this.#parts = parts;
  }

  find(id: string): StoredToken | undefined {
    if (monotonicMs() - this.#cachedSinceMs > CACHE_FOR_MS) this.invalidate();
    const cached = this.#cache.get(id);
    if (cached !== undefined) return cached;
    const found = readToken(this.#parts.database, id);
    if (found !== undefined) this.#cache.set(id, found);
    return found;
  }

  /** Empties the cache. Call it when the table of tokens has changed. */
  invalidate(): void {
    this.#cache.clear();
    this.#cachedSinceMs = monotonicMs();
  }

  /** Lists all tokens. Expired tokens stay in the list until they are revoked. */
  list(): readonly StoredToken[] {
    return readTokens(this.#parts.database);
  }

  /** Reports a token's expiry (`endMs`), and any other reason why it is invalid (`problemIgnoringExpiry`). */
  check(token: StoredToken): ReturnType<TokensPort["check"]> {
    return checkToken(token, this.#parts.rules);
  }

  /**
   * Creates a token, and returns its secret text as `token`. For a `signed` request, `token` is undefined: the operator
   * has generated the secret, and has sent only the token's id, the secret's hash and a signature.
   */
  async create(request: TokenRequest, caller: Caller): ReturnType<TokensPort["create"]> {
    const { rules, host, commit } = this.#parts;
    const { name, right, apps, expires_in_seconds: seconds, signed } = request;
    const { id, hash, token } = secretFor(signed, rules.cluster);
    const at = signed?.at ?? Math.floor(rules.wallMs());
    // The caller's `ids` name its own credential and that credential's issuers.
    const issuers = limitIssuers(caller.ids ?? [host.id]);
    const by = caller.name ?? `a caller without a credential at ${host.name}`;
    const grant = signed && { certificate: signed.certificate, signature: signed.signature, at };
    const origin = { by, issuers, at, grant };
    const stored = { id, name, right: scopeText(right, apps), hash, expiresMs: at + seconds * 1000, origin };
    this.#validateNewToken(stored);
    await commit(tokenRows(stored));
    return { stored, token };
  }

  /**
   * Revokes a token. Unless `keepsIssued` is set, it also revokes the tokens that this token has issued, and returns
   * them. Returns undefined if the id is unknown.
   */
  async revoke(id: string, caller: Caller, keepsIssued: boolean): ReturnType<TokensPort["revoke"]> {
    const token = this.find(id);
    if (token === undefined) {
      // The id may belong to a join token, with which new hosts enrol. `find` does not return join tokens.
      return this.#parts.isJoinToken(id) ? this.revokeCredential(credentialIdOf(id), caller) : undefined;
    }
    // Only an `operate` token can issue tokens. An issued token may not have replicated here yet, so deleting the known
    // tokens would miss it. `revokeCredential` records a permanent revocation, which covers such a token too.
    if (token.right === "operate" && !keepsIssued) {
      const revokedTokens = await this.revokeCredential(credentialIdOf(id), caller);
      return revokedTokens.filter((it) => it.id !== id);
    }
    // Only delete this token. No revocation is recorded, so the tokens that it has issued stay valid.
    const { database, commit, commitRevocation = commit } = this.#parts;
    await commitRevocation(tokenDeletions(database, token));
    return [];
  }

  async extend(id: string, request: WantedExtension): Promise<StoredToken | undefined> {
    const { database, rules, commit } = this.#parts;
    const token = readToken(database, id);
    if (token === undefined) return undefined;
    const { endMs, problemIgnoringExpiry } = this.check(token);
    const extension = extensionFor(
      { id, endMs, defect: problemIgnoringExpiry(), needsSignature: needsOperatorSignature(token, rules) },
      request,
      rules,
    );
    await commit(extensionRows(database, id, extension));
    return { ...token, extension };
  }

  /**
   * Records the revocation of any kind of credential, and returns the tokens that become invalid. `id` is a credential
   * id, not a bare token id. The tokens in `kept` stay valid: they are transferred to the caller as their new issuer.
   */
  async revokeCredential(id: string, caller: Caller, kept: KeptTokens = []): Promise<readonly StoredToken[]> {
    const { database, revocations, commit, commitRevocation = commit, rules, host } = this.#parts;
    const keepRequests = new Map(kept.map((it) => [it.id, it]));
    const isToBeKept = (token: StoredToken): boolean => {
      const isRevokedItself = credentialIdOf(token.id) === id;
      return keepRequests.has(token.id) && !isRevokedItself;
    };
    // `ids` has a token's own credential id and those of its issuers.
    const affectedTokens = this.list().filter((token) => this.check(token).ids.includes(id));
    const revokedTokens = affectedTokens.filter((token) => !isToBeKept(token));
    // If the credential was revoked earlier, its tokens are already invalid, and a transfer must not revive them.
    const transferredTokens = revocations.has(id) ? [] : affectedTokens.filter(isToBeKept);
    const callerIds = caller.ids ?? [host.id];
    const transferRows = transferredTokens.map((token) =>
      transferRow(token, { revokedId: id, callerIds, signed: keepRequests.get(token.id)?.signed }, rules),
    );
    // Use one transaction, because an agent that saw the revocation without the transfers would reject the kept tokens.
    // Also delete the revoked tokens' rows, because a restore drops the tokens that a replica has deleted.
    await commitRevocation([
      ...transferRows,
      ...revocations.rowsToRevoke([id], caller.name ?? "anonymous"),
      ...revokedTokens.flatMap((token) => tokenDeletions(database, token)),
    ]);
    return revokedTokens;
  }

  /**
   * Throws if the token's `grant` (an operator's signature) is invalid, or if a signed token's id is taken. Also throws
   * if an `operate` token has no grant in a cluster that requires grants.
   */
  #validateNewToken(token: StoredToken): void {
    const { cluster, authoritiesOf, needsGrants, isRevoked, wallMs } = this.#parts.rules;
    const grant = token.origin?.grant;
    const hint = `Run \`patina token create ${clusterFlag(cluster)} --right operate\` with an operator's certificate in PATINA_IDENTITY, and without PATINA_TOKEN.`;
    if (grant === undefined) {
      if (needsGrants !== true || token.right !== "operate") return;
      const message =
        "in this cluster, a token with the operate permission needs the signature of an operator's certificate";
      throw new AppError("right-missing", message, { hint, details: { right: "operate" } });
    }
    const signer = verifyGrant(grant, token, cluster, authoritiesOf, wallMs());
    let problem: string | undefined;
    if ("refused" in signer) problem = signer.refused;
    else if (isRevoked(signer.id)) problem = "its certificate was revoked";
    if (problem !== undefined)
      throw new AppError("bad-request", `the token's signature is refused: ${problem}`, { hint });
    // The caller has chosen the id of a signed token, so make sure that it does not overwrite an existing token.
    if (this.find(token.id) !== undefined)
      throw new AppError("bad-request", `there is a token ${token.id} already`, { hint });
  }
}

/** Generates a new token's secret text, unless an operator has done so and has sent only its id and its hash. */
function secretFor(
  signed: TokenRequest["signed"],
  cluster: string,
): { id: string; hash: string; token: string | undefined } {
  if (signed !== undefined) return { id: signed.id, hash: signed.hash, token: undefined };
  const { id, token } = newTokenText(cluster, newBytes);
  return { id, hash: hashOf(token), token };
}
