/**
 * Identifies the caller of an API request by its `Authorization: Bearer TOKEN` header. The id in the token selects a
 * stored token, whose hash must match. Only the hash and the results of the operators' signatures are cached. Each
 * request looks the token up again, and checks that it has not expired or been revoked.
 */
import { timingSafeEqual } from "node:crypto";
import { isLevel, parseScope } from "../rights.ts";
import { type CheckedToken, checkToken, type StoredToken } from "./token-check.ts";
import { type Identified, type IdentifierOptions, remember } from "./credential-rules.ts";
import { hashOf, idInToken } from "./token-text.ts";

const UNKNOWN_TOKEN = "the token is unknown here, or was revoked";

type ParsedToken = CheckedToken & ReturnType<typeof parseScope> & { readonly name: string };

export class BearerTokens {
  readonly #options: IdentifierOptions;
  /** The id and the hash of the token in each header that has matched a stored token. */
  readonly #hashes = new Map<string, Pick<StoredToken, "id" | "hash">>();
  /** An entry lasts while `tokenOf` returns the same object, which it replaces whenever the token changes. */
  readonly #parsed = new WeakMap<StoredToken, ParsedToken>();

  constructor(options: IdentifierOptions) {
    this.#options = options;
  }

  /** Returns undefined if the header has another kind of credential. */
  identify(authorization: string): Identified | undefined {
    if (!/^bearer /i.test(authorization)) return undefined;
    const stored = this.#matchingToken(authorization);
    if (stored === undefined) return { refused: UNKNOWN_TOKEN };
    const refused = this.#recordUseAndCheck(stored);
    if (refused !== undefined) return { refused };
    const { name, right, apps, ids } = this.#parse(stored);
    // During a long request such as a watch, the token can expire, be extended or be revoked.
    const whyEnded = (): string | undefined => {
      const current = this.#options.tokenOf(stored.id);
      const isSameToken = current?.hash === stored.hash && current.right === stored.right;
      return isSameToken ? this.#recordUseAndCheck(current) : UNKNOWN_TOKEN;
    };
    return { name, level: isLevel(right) ? right : undefined, isMember: false, apps, ids, whyEnded };
  }

  #matchingToken(authorization: string): StoredToken | undefined {
    const known = this.#hashes.get(authorization);
    if (known !== undefined) {
      const current = this.#options.tokenOf(known.id);
      return current?.hash === known.hash ? current : undefined;
    }
    const token = authorization.slice("bearer ".length).trim();
    const stored = this.#options.tokenOf(idInToken(token) ?? "");
    const hash = Buffer.from(hashOf(token));
    const storedHash = Buffer.from(stored?.hash ?? "");
    const hashMatches = storedHash.length === hash.length && timingSafeEqual(storedHash, hash);
    if (stored === undefined || !hashMatches) return undefined;
    remember(this.#hashes, authorization, { id: stored.id, hash: stored.hash });
    return stored;
  }

  /** Returns why the token is invalid now, or undefined. */
  #recordUseAndCheck(stored: StoredToken): string | undefined {
    this.#options.onUsed?.({ kind: "token", id: stored.id });
    return this.#parse(stored).problem();
  }

  #parse(stored: StoredToken): ParsedToken {
    const known = this.#parsed.get(stored);
    if (known !== undefined) return known;
    const name = `token ${stored.id} ${stored.name}`.trim();
    const parsed = { ...checkToken(stored, this.#options), ...parseScope(stored.right), name };
    this.#parsed.set(stored, parsed);
    return parsed;
  }
}
