/**
 * Finds out who sent an API request, for the access guard, which then checks the caller's permission. There are four
 * kinds of credential:
 *
 * - A bearer token, which `BearerTokens` verifies.
 * - A TLS client certificate, which counts only if there is no `authorization` header.
 * - An _identity header_, which is signed with a certificate's key for one target host, and is valid for a minute.
 * - A header that is signed in the same way, but for a single request.
 *
 * Signature checks are slow, so the callers behind certificates and identity headers are cached. Expiry and revocation
 * are still checked for every request, by `ifStillValid`.
 */
import type { X509Certificate } from "node:crypto";
import {
  type Addressee,
  type CertificateOwner,
  verifyCertificate,
  isIdentity,
  leafOf,
  verifyIdentity,
  verifyRequest,
} from "@patina/security";
import type { Caller } from "../rights.js";
import { certificateCaller } from "./certificate-caller.js";
import { BearerTokens } from "./bearer-tokens.js";
import { CACHED_MAX, type Identified, type IdentifierOptions, ifStillValid } from "./credential-rules.js";

/** The parts of a request that authentication needs. */
export interface Presented {
  readonly method: string;
  /** Path and query. */
  readonly url: string;
  readonly authorization: string | undefined;
  /** The certificate of the connection, if the client sent one. */
  readonly certificate: X509Certificate | undefined;
  /** Whether this host name or address belongs to this agent. */
  readonly isThisAgent: (host: string) => boolean;
}

export const ANONYMOUS: Caller = { name: undefined, level: undefined, isMember: false };

const SIGNED_SCHEME = "Patina ";

/** Until when a verified credential may be taken from the cache. `host` is the target of a signed header. */
interface CacheLimits {
  readonly untilMs: number;
  readonly host?: string;
}

/** A TLS certificate needs no time limit in the cache, because its expiry is checked at each use. */
const UNTIL_EVICTED: CacheLimits = { untilMs: Infinity };

export class Identifier {
  readonly #options: IdentifierOptions;
  /** Verified callers, keyed by their signed header or their certificate's fingerprint. */
  readonly #verified = new Map<string, CacheLimits & { readonly caller: Caller }>();
  readonly #bearerTokens: BearerTokens;

  constructor(options: IdentifierOptions) {
    this.#options = options;
    this.#bearerTokens = new BearerTokens(options);
  }

  async identify(presented: Presented): Promise<Identified> {
    return this.identifySync(presented) ?? (await this.#bySignature(presented));
  }

  /**
   * Identifies any caller, except one whose header is neither a token nor in the cache. For that caller it returns
   * undefined, and the asynchronous `identify` is needed.
   */
  identifySync({ authorization, certificate, isThisAgent }: Omit<Presented, "method" | "url">): Identified | undefined {
    if (authorization === undefined) return certificate === undefined ? ANONYMOUS : this.#byCertificate(certificate);
    const tokenCaller = this.#bearerTokens.identify(authorization);
    if (tokenCaller !== undefined) return tokenCaller;
    // The cache is also keyed by fingerprints, which are public. Those entries have no host, so a fingerprint that is
    // sent as a header identifies nobody.
    const host = this.#verified.get(authorization)?.host;
    return host !== undefined && isThisAgent(host) ? this.#cachedCaller(authorization) : undefined;
  }

  #byCertificate(certificate: X509Certificate): Identified {
    const { authoritiesOf, wallMs } = this.#options;
    const key = certificate.fingerprint256;
    const cached = this.#cachedCaller(key);
    if (cached !== undefined) return cached;
    const owner = verifyCertificate(certificate, authoritiesOf, wallMs());
    return this.#acceptAndCache(key, owner, UNTIL_EVICTED);
  }

  async #bySignature({ method, url, authorization = "", isThisAgent }: Presented): Promise<Identified> {
    const { authoritiesOf, wallMs } = this.#options;
    if (!authorization.startsWith(SIGNED_SCHEME)) return { refused: "its kind of credential is unknown" };
    // An identity header is signed for a host instead of for one request, so its result can be cached.
    if (isIdentity(authorization)) {
      const isMeantForThisAgent = (addressee: Addressee, signer: CertificateOwner): boolean =>
        isThisAgent(addressee.host) && !this.#isReplayedByNeighbour(addressee, signer);
      const owner = await verifyIdentity(authorization, isMeantForThisAgent, authoritiesOf, wallMs());
      if ("refused" in owner) return owner;
      return this.#acceptAndCache(authorization, owner, { untilMs: owner.untilMs, host: owner.host });
    }
    // The agent that publishes a region's apps to the routers signs each request, including its body. The body has
    // not been read yet, so only a request without one can pass here. The routes that take a body verify it themselves.
    const request = { method, path: url, body: new Uint8Array() };
    const verified = await verifyRequest(authorization, request, authoritiesOf, wallMs());
    if ("refused" in verified) return verified;
    const signersCertificate = leafOf(authorization.slice(SIGNED_SCHEME.length));
    return this.#byCertificate(signersCertificate);
  }

  /**
   * Detects a replay by another agent on the same host, a "neighbour". Suppose that this agent is router A, and shares
   * its host with a regional agent. Router B sends that agent an identity header, which the agent could replay to A in
   * order to pose as B. The host name would match, so A also checks whether its peer signed for another port.
   */
  #isReplayedByNeighbour(addressee: Addressee, signer: CertificateOwner): boolean {
    const { cluster, isNeighbour } = this.#options;
    return signer.cluster === cluster && isNeighbour?.(addressee) === true;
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
    const isClient = owner.node === undefined;
    if (isClient && owner.cluster !== cluster)
      return { refused: `its certificate is for ${owner.cluster}, and this agent belongs to ${cluster}` };
    const caller = certificateCaller(owner, this.#options);
    const [oldest] = this.#verified.keys();
    if (this.#verified.size >= CACHED_MAX && oldest !== undefined) this.#verified.delete(oldest);
    this.#verified.set(key, { caller, ...limits });
    return ifStillValid(caller);
  }
}
