/**
 * Identifies the caller of an API request by its `Authorization: Bearer TOKEN` header. The id in the token selects a
 * stored token, whose hash must match. The resulting caller is cached, so later requests skip the hash, and check only
 * that the token has not expired or been revoked.
 */
import { timingSafeEqual } from "node:crypto";
import { type Caller, isLevel, parseScope } from "../rights.js";
import { checkToken, type StoredToken } from "./token-check.js";
import { CACHED_MAX, type Identified, type IdentifierOptions, ifStillValid } from "./credential-rules.js";
import { hashOf, idInToken } from "./token-text.js";

const UNKNOWN_TOKEN = "the token is unknown here, or was revoked";

export class BearerTokens {
  readonly #options: IdentifierOptions;
  /**
   * Verified tokens, keyed by their header. An entry is valid while `tokenOf` returns the same object, which it
   * replaces whenever the token changes.
   */
  readonly #cache = new Map<string, { readonly stored: StoredToken; readonly caller: Caller }>();

  constructor(options: IdentifierOptions) {
    this.#options = options;
  }

  /** Returns undefined if the header has another kind of credential. */
  identify(authorization: string): Identified | undefined {
    const cached = this.#cache.get(authorization);
    const isCurrent = cached !== undefined && this.#options.tokenOf(cached.stored.id) === cached.stored;
    if (isCurrent) return ifStillValid(cached.caller);
    return /^bearer /i.test(authorization) ? this.#verifyAndCache(authorization) : undefined;
  }

  #verifyAndCache(authorization: string): Identified {
    const token = authorization.slice("bearer ".length).trim();
    const stored = this.#options.tokenOf(idInToken(token) ?? "");
    const hash = Buffer.from(hashOf(token));
    const storedHash = Buffer.from(stored?.hash ?? "");
    const hashMatches = storedHash.length === hash.length && timingSafeEqual(storedHash, hash);
    if (stored === undefined || !hashMatches) return { refused: UNKNOWN_TOKEN };
    const caller = tokenCaller(stored, this.#options);
    if (this.#cache.size >= CACHED_MAX) this.#cache.clear();
    this.#cache.set(authorization, { stored, caller });
    return ifStillValid(caller);
  }
}

/**
 * Builds a verified token's caller. A caller outlives this call, in the cache or in a long request such as a watch, and
 * its token can meanwhile expire, be extended or be revoked. Its `whyEnded` function therefore reads the token again,
 * records the use, and returns why the token is no longer valid, or undefined. `ifStillValid` calls that function.
 */
function tokenCaller(stored: StoredToken, options: IdentifierOptions): Caller {
  const { tokenOf, onUsed } = options;
  let lastCheck = { token: stored, result: checkToken(stored, options) };
  const { ids } = lastCheck.result; // The ids of the token and of the credentials that issued it.
  const { right, apps } = parseScope(stored.right);
  const used = { kind: "token", id: stored.id } as const;

  const whyEnded = (): string | undefined => {
    const current = tokenOf(stored.id);
    const isSameToken = current?.hash === stored.hash && current.right === stored.right;
    if (!isSameToken) return UNKNOWN_TOKEN;
    // `checkToken` is costly, so it is repeated only if the stored token has changed, as when it is extended.
    if (current !== lastCheck.token) lastCheck = { token: current, result: checkToken(current, options) };
    onUsed?.(used);
    return lastCheck.result.problem(); // Tests expiry and revocation as of now.
  };

  const name = `token ${stored.id} ${stored.name}`.trim();
  return { name, level: isLevel(right) ? right : undefined, isMember: false, apps, ids, whyEnded };
}
