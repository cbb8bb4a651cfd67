/** Makes, finds and revokes bearer tokens. The database has only their hashes, so a copy of it opens nothing. */
import {
  type Caller,
  checkToken,
  hashOf,
  newTokenText,
  scopeText,
  type StoredToken,
  type TokenRules,
  type TokensPort,
} from "@patina/api";
import { AppError, type RowWrite } from "@patina/base";
import { grantedBy, tokenId } from "@patina/security";
import type { SqliteStore } from "@patina/store";
import { monotonicMs, newBytes } from "@patina/system";
import type { Revocations } from "./revocations.js";
import { readToken, readTokens, tokenDeletions, tokenRows } from "./token-rows.js";

/** A stored token is read again after this time, even if no change of the table was reported. */
const FOUND_FOR_MS = 1000;
/** A token keeps its first issuer, a person or a host, and the latest ones up to this number. */
const ISSUERS_MAX = 32;

export interface TokensParts {
  readonly store: Pick<SqliteStore, "read">;
  readonly commit: (rows: readonly RowWrite[]) => Promise<void>;
  readonly rules: TokenRules;
  readonly revocations: Revocations;
  /** This agent's host, which counts as the issuer for callers without a credential. */
  readonly host: { readonly id: string; readonly name: string };
}

type Wanted = Parameters<TokensPort["create"]>[0];

export class Tokens implements TokensPort {
  readonly #parts: TokensParts;
  /** Only tokens that exist, so the table limits it. */
  readonly #found = new Map<string, StoredToken>();
  #foundSinceMs = -Infinity;

  constructor(parts: TokensParts) {
    this.#parts = parts;
  }

  find(id: string): StoredToken | undefined {
    if (monotonicMs() - this.#foundSinceMs > FOUND_FOR_MS) this.outdate();
    const known = this.#found.get(id);
    if (known !== undefined) return known;
    const found = readToken(this.#parts.store, id);
    if (found !== undefined) this.#found.set(id, found);
    return found;
  }

  /** Call it when the table has changed. */
  outdate(): void {
    this.#found.clear();
    this.#foundSinceMs = monotonicMs();
  }

  /** Expired ones stay in the list until they are revoked. */
  list(): readonly StoredToken[] {
    return readTokens(this.#parts.store);
  }

  problemOf(token: StoredToken): string | undefined {
    return checkToken(token, this.#parts.rules).problem();
  }

  async create(wanted: Wanted, caller: Caller): ReturnType<TokensPort["create"]> {
    const { rules, host, commit } = this.#parts;
    const { name, right, apps, expires_in_seconds: seconds, signed } = wanted;
    const { id, token } = signed === undefined ? newTokenText(newBytes) : { id: signed.id, token: undefined };
    const at = signed?.at ?? Math.floor(rules.wallMs());
    const { ids = [host.id], name: by = `a caller without a credential at ${host.name}` } = caller;
    const issuers = ids.length > ISSUERS_MAX ? ids.toSpliced(ISSUERS_MAX - 1, ids.length - ISSUERS_MAX) : ids;
    const grant = signed && { certificate: signed.certificate, signature: signed.signature, at };
    const hash = signed?.hash ?? hashOf(token ?? "");
    const origin = { by, issuers, at, grant };
    const stored = { id, name, right: scopeText(right, apps), hash, expiresMs: at + seconds * 1000, origin };
    this.#checkSignature(stored);
    await commit(tokenRows(stored));
    return { stored, token };
  }

  async revoke(id: string, caller: Caller, keepsIssued: boolean): ReturnType<TokensPort["revoke"]> {
    const token = this.find(id);
    if (token === undefined) return undefined;
    // Only an operator's token can have made others, some of which may still be on their way here.
    if (token.right === "operate" && !keepsIssued)
      return (await this.end(tokenId(id), caller)).filter((it) => it.id !== id);
    await this.#parts.commit(tokenDeletions(token));
    return [];
  }

  /** Revokes any credential. The rows of its tokens go too, because earlier releases know no other revocation. */
  async end(id: string, { name = "anonymous" }: Caller): Promise<readonly StoredToken[]> {
    const { rules, revocations, commit } = this.#parts;
    const ended = this.list().filter((token) => checkToken(token, rules).ids.includes(id));
    await commit([...revocations.adding([id], name), ...ended.flatMap(tokenDeletions)]);
    return ended;
  }

  #checkSignature(token: StoredToken): void {
    const { cluster, authoritiesOf, needsGrants, isRevoked } = this.#parts.rules;
    const grant = token.origin?.grant;
    const hint =
      "Run `patina token create` with an operator's certificate in PATINA_IDENTITY, and without PATINA_TOKEN.";
    if (grant === undefined) {
      if (needsGrants !== true || token.right !== "operate") return;
      const message =
        "in this cluster, a token with the right operate needs the signature of an operator's certificate";
      throw new AppError("right-missing", message, { hint, details: { right: "operate" } });
    }
    const signer = grantedBy(grant, token, cluster, authoritiesOf);
    const problem =
      "refused" in signer ? signer.refused : isRevoked(signer.id) ? "its certificate was revoked" : undefined;
    if (problem !== undefined)
      throw new AppError("bad-request", `the token's signature is refused: ${problem}`, { hint });
    if (this.find(token.id) !== undefined)
      throw new AppError("bad-request", `there is a token ${token.id} already`, { hint });
  }
}
