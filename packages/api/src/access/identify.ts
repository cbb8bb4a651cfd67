/**
 * Finds out who sent an API request, for the access guard, which then checks the caller's permission. There are four
 * kinds of credential:
 *
 * - A bearer token, which `BearerTokens` verifies.
 * - A TLS client certificate, which counts only if there is no `authorization` header.
 * - An _identity header_, which is signed with a certificate's key for one target host, and is valid for a minute.
 * - A header that is signed in the same way, but for a single request.
 *
 * Signature checks are slow, so their results are cached. A caller is never cached: each request's credential is judged
 * anew. Only accepted credentials enter a cache, so that strangers cannot displace them.
 */
import type { X509Certificate } from "node:crypto";
import {
  ageProblemOf,
  isIdentity,
  leafOf,
  ParsedCertificate,
  readIdentity,
  type SignedIdentity,
  verifyRequest,
} from "@patina/security";
import type { Caller } from "../rights.ts";
import { certificateCaller } from "./certificate-caller.ts";
import { BearerTokens } from "./bearer-tokens.ts";
import { type Identified, type IdentifierOptions, remember } from "./credential-rules.ts";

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

export class Identifier {
  readonly #options: IdentifierOptions;
  /** Keyed by fingerprint. Fingerprints are public, so text from a request must never be looked up here. */
  readonly #certificates = new Map<string, ParsedCertificate>();
  /** The identity headers whose signatures have been verified. */
  readonly #identities = new Map<string, SignedIdentity>();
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
    const signed = this.#identities.get(authorization);
    return signed && this.#byIdentity(signed, isThisAgent);
  }

  #byCertificate(certificate: X509Certificate): Identified {
    const cached = this.#certificates.get(certificate.fingerprint256);
    const parsed = cached ?? new ParsedCertificate(certificate);
    const caller = certificateCaller(parsed, this.#options);
    if (cached === undefined && !("refused" in caller))
      remember(this.#certificates, certificate.fingerprint256, parsed);
    return caller;
  }

  #byIdentity(signed: SignedIdentity, isThisAgent: Presented["isThisAgent"]): Identified {
    if (!isThisAgent(signed.host) || this.#isReplayedByNeighbour(signed))
      return { refused: "its credential is for another host" };
    const refused = ageProblemOf(signed.atMs, this.#options.wallMs());
    return refused === undefined ? certificateCaller(signed.certificate, this.#options) : { refused };
  }

  async #bySignature({ method, url, authorization = "", isThisAgent }: Presented): Promise<Identified> {
    if (!authorization.startsWith(SIGNED_SCHEME)) return { refused: "its kind of credential is unknown" };
    if (isIdentity(authorization)) {
      const signed = await readIdentity(authorization);
      if ("refused" in signed) return signed;
      const caller = this.#byIdentity(signed, isThisAgent);
      if (!("refused" in caller)) remember(this.#identities, authorization, signed);
      return caller;
    }
    // The agent that publishes a region's apps to the routers signs each request, including its body. The body has
    // not been read yet, so only a request without one can pass here. The routes that take a body verify it themselves.
    const request = { method, path: url, body: new Uint8Array() };
    const verified = await verifyRequest(authorization, request, this.#options, this.#options.wallMs());
    if ("refused" in verified) return verified;
    const signersCertificate = leafOf(authorization.slice(SIGNED_SCHEME.length));
    return this.#byCertificate(signersCertificate);
  }

  /**
   * Detects a replay by another agent on the same host, a "neighbour". Suppose that this agent is router A, and shares
   * its host with a regional agent. Router B sends that agent an identity header, which the agent could replay to A in
   * order to pose as B. The host name would match, so A also checks whether its peer signed for another port.
   */
  #isReplayedByNeighbour(signed: SignedIdentity): boolean {
    const { cluster, isNeighbour } = this.#options;
    return signed.certificate.cluster === cluster && isNeighbour?.(signed) === true;
  }
}
