/**
 * The identity with which an agent calls the APIs of other agents. It signs an `authorization` header with the member's
 * certificate, and supplies the certificate authorities (CAs) with which the called agents are verified. Each header is
 * valid for one host, and is reused for a short time, so that not every request needs a new signature.
 */
import type { Identity } from "@patina/api";
import { type Credentials, portOfUrl, signIdentity } from "@patina/security";
import { systemNow } from "@patina/system";

/** How long a header is reused. Receivers accept it for three times as long, which allows for clock differences. */
const SIGN_EVERY_MS = 20_000;
/** The most hosts whose headers are cached. An agent normally calls fewer hosts than this. */
const HOSTS_MAX = 1000;

interface Signed {
  readonly header: Promise<string>;
  readonly certificate: string;
  readonly atMs: number;
}

export class MemberIdentity implements Identity {
  readonly #credentials: () => Credentials;
  readonly #otherClustersCas: () => string;
  /** The latest header for each called host, by URL origin, such as `https://iad-2:8080`. */
  readonly #headersByOrigin = new Map<string, Signed>();

  /** `otherClustersCas` returns certificates as PEM. */
  constructor(credentials: () => Credentials, otherClustersCas: () => string) {
    this.#credentials = credentials;
    this.#otherClustersCas = otherClustersCas;
  }

  async authorize(url: string): Promise<string> {
    const target = new URL(url);
    const { monotonicMs, wallMs } = systemNow();
    const credentials = this.#credentials();
    const { certificate } = credentials;
    const cached = this.#headersByOrigin.get(target.origin);
    if (cached?.certificate === certificate && monotonicMs - cached.atMs < SIGN_EVERY_MS) return cached.header;
    if (this.#headersByOrigin.size >= HOSTS_MAX) this.#headersByOrigin.clear();
    const header = signIdentity(credentials, target.hostname, wallMs, portOfUrl(target));
    this.#headersByOrigin.set(target.origin, { header, certificate, atMs: monotonicMs });
    return header;
  }

  authorities(): string {
    return this.#credentials().ca + this.#otherClustersCas();
  }
}
