/**
 * Authenticates the caller of an API request, for the guard that then checks its permission. A caller can present a
 * bearer token, a header that is signed with a certificate's key, or a TLS client certificate. The results of hash and
 * signature checks are cached, but expiry and revocation are checked again for every request.
 */
import { createHash, timingSafeEqual, type X509Certificate } from "node:crypto";
import {
  type Addressee,
  type CertificateOwner,
  verifyCertificate,
  isIdentity,
  leafOf,
  verifyIdentity,
  verifyRequest,
} from "@patina/security";
import { type Caller, isLevel, parseScope } from "../rights.js";
import type { ValidityPeriod } from "./expiry-warnings.js";
import { checkToken, type StoredToken, type TokenRules } from "./token-check.js";

/** The parts of a request that authentication needs. */
export interface Presented {
  readonly method: string;
  /** Path and query. */
  readonly url: string;
  readonly authorization: string | undefined;
  /** The certificate of the connection, if the client sent one. */
  readonly certificate: X509Certificate | undefined;
  /** Whether this host name or address belongs to this agent. */
  readonly isCalled: (host: string) => boolean;
}

export type Identified = Caller | { readonly refused: string };

export const ANONYMOUS: Caller = { name: undefined, level: undefined, isMember: false };

const SIGNED = "Patina ";
const TOKEN = /^patina_([0-9a-f]{16})_[\w-]{43}$/;
const UNKNOWN_TOKEN = "the token is unknown here, or was revoked";
/** The most verified credentials that each cache holds. An evicted credential is verified again at its next use. */
const CACHED_MAX = 10_000;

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

export function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

/** Generates a new token. `random` must return the given number of cryptographically secure bytes. */
export function newTokenText(random: (bytes: number) => Uint8Array): { readonly id: string; readonly token: string } {
  const id = Buffer.from(random(8)).toString("hex");
  return { id, token: `patina_${id}_${Buffer.from(random(32)).toString("base64url")}` };
}

/** The id in a token's text; undefined for any other text. */
export function idInToken(text: string): string | undefined {
  return TOKEN.exec(text)?.[1];
}

/** Until when a verified credential may be taken from the cache. `host` is the target of a signed header. */
interface CacheLimits {
  readonly untilMs: number;
  readonly host?: string;
}

export class Identifier {
  readonly #options: IdentifierOptions;
  /** Verified callers, keyed by their signed header or their certificate's fingerprint. */
  readonly #verified = new Map<string, CacheLimits & { readonly caller: Caller }>();
  /**
   * Verified tokens, keyed by their header. An entry is valid while `tokenOf` returns the same object, which it
   * replaces whenever the token changes.
   */
  readonly #tokens = new Map<string, { readonly stored: StoredToken; readonly caller: Caller }>();

  constructor(options: IdentifierOptions) {
    this.#options = options;
  }

  /**
   * Identifies any caller, except one whose signed header was not verified recently. For that caller it returns
   * undefined, and the asynchronous `identify` is needed.
   */
  identifySync({ authorization, certificate, isCalled }: Omit<Presented, "method" | "url">): Identified | undefined {
    if (authorization === undefined) return certificate === undefined ? ANONYMOUS : this.#byCertificate(certificate);
    const token = this.#tokens.get(authorization);
    if (token !== undefined && this.#options.tokenOf(token.stored.id) === token.stored)
      return ifStillValid(token.caller);
    if (/^bearer /i.test(authorization)) return this.#byToken(authorization);
    // The cache is also keyed by fingerprints, which are public. Those entries have no host, so a fingerprint that is
    // sent as a header identifies nobody.
    const host = this.#verified.get(authorization)?.host;
    return host !== undefined && isCalled(host) ? this.#cachedCaller(authorization) : undefined;
  }

  async identify(presented: Presented): Promise<Identified> {
    return this.identifySync(presented) ?? (await this.#bySignature(presented));
  }

  #byToken(authorization: string): Identified {
    const { tokenOf, onUsed } = this.#options;
    const token = authorization.slice("bearer ".length).trim();
    const stored = tokenOf(idInToken(token) ?? "");
    const hash = Buffer.from(hashOf(token));
    const storedHash = Buffer.from(stored?.hash ?? "");
    if (stored === undefined || storedHash.length !== hash.length || !timingSafeEqual(storedHash, hash))
      return { refused: UNKNOWN_TOKEN };
    const { ids, problem } = checkToken(stored, this.#options);
    const { right, apps } = parseScope(stored.right);
    let lastCheck = { stored, problem };
    const used = { kind: "token", id: stored.id } as const;
    // Returns why the token is no longer valid, if so, and records its use. The costly `checkToken` is repeated only
    // when `tokenOf` returns a new object.
    const whyEnded = (): string | undefined => {
      const current = tokenOf(stored.id);
      if (current?.hash !== stored.hash || current.right !== stored.right) return UNKNOWN_TOKEN;
      if (current !== lastCheck.stored)
        lastCheck = { stored: current, problem: checkToken(current, this.#options).problem };
      onUsed?.(used);
      return lastCheck.problem();
    };
    const name = `token ${stored.id} ${stored.name}`.trim();
    const caller = { name, level: isLevel(right) ? right : undefined, isMember: false, apps, ids, whyEnded };
    if (this.#tokens.size >= CACHED_MAX) this.#tokens.clear();
    this.#tokens.set(authorization, { stored, caller });
    return ifStillValid(caller);
  }

  #byCertificate(certificate: X509Certificate): Identified {
    const { authoritiesOf, wallMs } = this.#options;
    const key = certificate.fingerprint256;
    return (
      this.#cachedCaller(key) ??
      this.#acceptAndCache(key, verifyCertificate(certificate, authoritiesOf, wallMs()), { untilMs: Infinity })
    );
  }

  async #bySignature({ method, url, authorization = "", isCalled }: Presented): Promise<Identified> {
    const { authoritiesOf, cluster, isNeighbour, wallMs } = this.#options;
    if (!authorization.startsWith(SIGNED)) return { refused: "its kind of credential is unknown" };
    // An identity header is signed for a host instead of for one request, so its result can be cached.
    if (isIdentity(authorization)) {
      // Routers send their signed headers to workers. If a worker replays such a header to a router on its own host,
      // the worker must not be taken for a member of the global tier.
      const isOurs = (addressee: Addressee, signer: CertificateOwner): boolean =>
        isCalled(addressee.host) && !(signer.cluster === cluster && isNeighbour?.(addressee) === true);
      const owner = await verifyIdentity(authorization, isOurs, authoritiesOf, wallMs());
      if ("refused" in owner) return owner;
      return this.#acceptAndCache(authorization, owner, { untilMs: owner.untilMs, host: owner.host });
    }
    // A region's publisher signs each request individually. Only requests without a body are verified here; the
    // router's own routes verify the others.
    const request = { method, path: url, body: new Uint8Array() };
    const verified = await verifyRequest(authorization, request, authoritiesOf, wallMs());
    return "refused" in verified ? verified : this.#byCertificate(leafOf(authorization.slice(SIGNED.length)));
  }

  #cachedCaller(key: string): Identified | undefined {
    const cached = this.#verified.get(key);
    return cached !== undefined && this.#options.wallMs() < cached.untilMs ? ifStillValid(cached.caller) : undefined;
  }

  #acceptAndCache(
    key: string,
    owner: CertificateOwner | { readonly refused: string },
    limits: CacheLimits,
  ): Identified {
    if ("refused" in owner) return owner;
    const { cluster } = this.#options;
    // Other clusters' CAs are trusted only to identify those clusters' members, so their client certificates are
    // rejected.
    if (owner.node === undefined && owner.cluster !== cluster)
      return { refused: `its certificate is for ${owner.cluster}, and this agent belongs to ${cluster}` };
    const caller = callerOf(owner, this.#options);
    const [oldest] = this.#verified.keys();
    if (this.#verified.size >= CACHED_MAX && oldest !== undefined) this.#verified.delete(oldest);
    this.#verified.set(key, { caller, ...limits });
    return ifStillValid(caller);
  }
}

function ifStillValid(caller: Caller): Identified {
  const refused = caller.whyEnded?.();
  return refused === undefined ? caller : { refused };
}

/**
 * Builds the caller for a verified certificate. `node` is set for a member, and undefined for an API client. A member
 * of another cluster is a guest.
 */
function callerOf(owner: CertificateOwner, rules: IdentifierOptions): Caller {
  const { name, right = "", cluster, node, id, authority, validFromMs, expiresMs } = owner;
  const used = { kind: "certificate", id, name, fromMs: validFromMs, endMs: expiresMs } as const;
  const whyEnded = (): string | undefined => {
    if (node === undefined) rules.onUsed?.(used);
    if (rules.isRevoked(id)) return `its ${node === undefined ? "certificate" : "host"} was revoked`;
    if (rules.wallMs() >= expiresMs) return "its certificate has expired";
    const isTrusted = rules.authoritiesOf(cluster).some(({ fingerprint256 }) => fingerprint256 === authority);
    return isTrusted ? undefined : `its certificate is not signed by any known CA of ${cluster}`;
  };
  const isOwnCluster = cluster === rules.cluster;
  const member = { isMember: node !== undefined && isOwnCluster, isGuest: node !== undefined && !isOwnCluster };
  return { name, level: isLevel(right) ? right : undefined, ...member, cluster, node, ids: [id], whyEnded };
}
