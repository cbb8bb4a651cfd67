/** Issues real certificates for tests, valid or invalid as the test needs them. */
import {
  type Authority,
  createAuthority,
  issueCertificate,
  issueClientCertificate,
  type KeyPair,
} from "../certificates/authority.ts";
import { type Credentials, parseCredentials } from "../certificates/credentials.ts";
import type { Role } from "../certificates/member-name.ts";

export const HOUR_MS = 3_600_000;

export interface Wanted {
  readonly node: string;
  readonly role?: Role;
  /** The names and addresses under which the member serves HTTPS. */
  readonly hosts?: readonly string[];
  /** When the certificate expires, counted from `nowMs`: an hour if left out, and already expired if negative. */
  readonly forMs?: number;
  /** When it becomes valid, counted from `nowMs`; two days ago if left out. */
  readonly inMs?: number;
  /** Authorities that the member trusts besides its own. */
  readonly alsoTrusts?: readonly Authority[];
}

export class Issuer {
  readonly #nowMs: number;
  #serial = 0;

  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  async authority(cluster: string, forMs = 24 * HOUR_MS): Promise<Authority> {
    return createAuthority(cluster, this.#validity(forMs), this.#nextSerial());
  }

  async signersAuthority(cluster: string, forMs = 24 * HOUR_MS): Promise<Authority> {
    return createAuthority(cluster, this.#validity(forMs), this.#nextSerial(), "signers");
  }

  async client(authority: Authority, right = "operate", forMs = HOUR_MS): Promise<KeyPair> {
    return issueClientCertificate(authority, { name: "alice", right }, this.#validity(forMs), this.#nextSerial());
  }

  async pair(
    authority: Authority,
    { node, role = "regional", hosts = [], forMs = HOUR_MS, inMs }: Wanted,
  ): Promise<KeyPair> {
    return issueCertificate(authority, { role, node, hosts }, this.#validity(forMs, inMs), this.#nextSerial());
  }

  async credentials(authority: Authority, wanted: Wanted): Promise<Credentials> {
    const trusted = [authority, ...(wanted.alsoTrusts ?? [])];
    const ca = trusted.map(({ certificate }) => certificate).join("");
    return parseCredentials({ ca, ...(await this.pair(authority, wanted)) });
  }

  #validity(forMs: number, inMs = -48 * HOUR_MS): { fromMs: number; untilMs: number } {
    return { fromMs: this.#nowMs + inMs, untilMs: this.#nowMs + forMs };
  }

  #nextSerial(): string {
    return (++this.#serial).toString(16).padStart(32, "0");
  }
}
