/**
 * Finds out who calls: by a bearer token, by a header that a certificate has signed, or by the certificate of the connection.
 * Results of the slower checks are kept for the next requests.
 */
import { createHash, timingSafeEqual, type X509Certificate } from "node:crypto";
import {
  type AuthoritiesOf,
  type Certified,
  certifiedBy,
  isIdentity,
  verifyIdentity,
  verifyRequest,
} from "@patina/security";
import { type Caller, isLevel } from "../rights.js";

/** A token as agents store it. A copy of the database does not have its text. */
export interface StoredToken {
  readonly id: string;
  readonly name: string;
  readonly right: string;
  /** SHA-256 in hex. */
  readonly hash: string;
  /** Unix ms. */
  readonly expiresMs: number;
}

export interface Presented {
  readonly method: string;
  /** Path and query. */
  readonly url: string;
  readonly authorization: string | undefined;
  /** The certificate of the connection, if the client sent one. */
  readonly certificate: X509Certificate | undefined;
  /** True if this agent was called by this name or address. */
  readonly isCalled: (host: string) => boolean;
}

export type Identified = Caller | { readonly refused: string };

export const ANONYMOUS: Caller = { name: undefined, level: undefined, isMember: false };

const TOKEN = /^patina_([0-9a-f]{16})_[\w-]{43}$/;
/** Checked headers and certificates that are kept. Beyond that, the oldest are checked again. */
const KEPT_MAX = 10_000;
/** A removed authority is noticed after this time. */
const KEPT_MS = 10_000;

export interface IdentifierOptions {
  readonly tokenOf: (id: string) => StoredToken | undefined;
  readonly authoritiesOf: AuthoritiesOf;
  readonly wallMs: () => number;
}

export function hashOf(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

export class Identifier {
  readonly #options: IdentifierOptions;
  readonly #kept = new Map<string, { readonly caller: Caller; readonly untilMs: number }>();

  /** By header. A token's hash is checked once for each stored state, which `tokenOf` replaces with every change. */
  readonly #tokens = new Map<string, { readonly stored: StoredToken; readonly caller: Caller }>();

  constructor(options: IdentifierOptions) {
    this.#options = options;
  }

  /** At once, for a token or a credential that was checked a moment ago; undefined if a check has to be waited for. */
  known(authorization: string): Identified | undefined {
    const { tokenOf, wallMs } = this.#options;
    const token = this.#tokens.get(authorization);
    if (token !== undefined && tokenOf(token.stored.id) === token.stored && wallMs() < token.stored.expiresMs)
      return token.caller;
    if (/^bearer /i.test(authorization)) return this.#byToken(authorization);
    const kept = this.#kept.get(authorization);
    return kept !== undefined && this.#options.wallMs() < kept.untilMs ? kept.caller : undefined;
  }

  async identify(presented: Presented): Promise<Identified> {
    const { authorization, certificate } = presented;
    if (authorization !== undefined) {
      return this.known(authorization) ?? (await this.#bySignature(authorization, presented));
    }
    return certificate === undefined ? ANONYMOUS : this.#byCertificate(certificate);
  }

  #byToken(authorization: string): Identified {
    const token = authorization.slice("bearer ".length).trim();
    const stored = this.#options.tokenOf(TOKEN.exec(token)?.[1] ?? "");
    const hash = Buffer.from(hashOf(token));
    const isRight = stored !== undefined && stored.hash.length === hash.length;
    if (!isRight || !timingSafeEqual(Buffer.from(stored.hash), hash)) {
      return { refused: "the token is unknown here, or was revoked" };
    }
    if (this.#options.wallMs() >= stored.expiresMs) {
      return { refused: `the token has expired at ${new Date(stored.expiresMs).toISOString()}` };
    }
    const level = isLevel(stored.right) ? stored.right : undefined;
    const caller = { name: `token ${stored.id} ${stored.name}`.trim(), level, isMember: false };
    if (this.#tokens.size >= KEPT_MAX) this.#tokens.clear();
    this.#tokens.set(authorization, { stored, caller });
    return caller;
  }

  #byCertificate(certificate: X509Certificate): Identified {
    const key = certificate.fingerprint256;
    const kept = this.#kept.get(key);
    const nowMs = this.#options.wallMs();
    if (kept !== undefined && nowMs < kept.untilMs) return kept.caller;
    const owner = certifiedBy(certificate, this.#options.authoritiesOf, nowMs);
    return "refused" in owner ? owner : this.#keep(key, callerOf(owner), Date.parse(certificate.validTo));
  }

  async #bySignature(authorization: string, { method, url, isCalled }: Presented): Promise<Identified> {
    const { authoritiesOf, wallMs } = this.#options;
    if (!authorization.startsWith("Patina ")) return { refused: "its kind of credential is unknown" };
    if (isIdentity(authorization)) {
      const owner = await verifyIdentity(authorization, isCalled, authoritiesOf, wallMs());
      return "refused" in owner ? owner : this.#keep(authorization, callerOf(owner), owner.untilMs);
    }
    // Borders sign each request. The route checks those with a body.
    const request = { method, path: url, body: new Uint8Array() };
    const verified = await verifyRequest(authorization, request, authoritiesOf, wallMs());
    if ("refused" in verified) return verified;
    return { name: `patina://${verified.region}/regional/${verified.node}`, level: undefined, isMember: true };
  }

  #keep(key: string, caller: Caller, untilMs: number): Caller {
    const [oldest] = this.#kept.keys();
    if (this.#kept.size >= KEPT_MAX && oldest !== undefined) this.#kept.delete(oldest);
    this.#kept.set(key, { caller, untilMs: Math.min(untilMs, this.#options.wallMs() + KEPT_MS) });
    return caller;
  }
}

function callerOf({ name, right }: Certified): Caller {
  if (right === undefined) return { name, level: undefined, isMember: true };
  return { name, level: isLevel(right) ? right : undefined, isMember: false };
}
