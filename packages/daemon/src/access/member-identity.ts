/** This member towards the agents that it calls: it signs with its certificate, and knows the authorities of their certificates. */
import type { Identity } from "@patina/api";
import { type Credentials, portOfUrl, signIdentity } from "@patina/security";
import { systemNow } from "@patina/system";

/** A third of how long receivers accept a header, so that clocks may differ. */
const SIGN_EVERY_MS = 20_000;
/** Hosts whose headers are kept. An agent calls fewer. */
const HOSTS_MAX = 1000;

interface Signed {
  readonly header: Promise<string>;
  readonly certificate: string;
  readonly atMs: number;
}

export class MemberIdentity implements Identity {
  readonly #credentials: () => Credentials;
  readonly #others: () => string;
  readonly #signed = new Map<string, Signed>();

  /** `others`: the authorities of other clusters, as PEM. */
  constructor(credentials: () => Credentials, others: () => string) {
    this.#credentials = credentials;
    this.#others = others;
  }

  async authorize(url: string): Promise<string> {
    const called = new URL(url);
    const { monotonicMs, wallMs } = systemNow();
    const credentials = this.#credentials();
    const { certificate } = credentials;
    const before = this.#signed.get(called.origin);
    if (before?.certificate === certificate && monotonicMs - before.atMs < SIGN_EVERY_MS) return before.header;
    if (this.#signed.size >= HOSTS_MAX) this.#signed.clear();
    const header = signIdentity(credentials, called.hostname, wallMs, portOfUrl(called));
    this.#signed.set(called.origin, { header, certificate, atMs: monotonicMs });
    return header;
  }

  authorities(): string {
    return this.#credentials().ca + this.#others();
  }
}
