/**
 * Authenticates the requests with which regions publish to the global index. A region's publisher ("border" in the
 * settings) signs each request with its certificate. The router verifies the signature against the region's CA, which
 * it reads from the directory `borders.authorities` and reloads whenever that changes.
 */
import type { X509Certificate } from "node:crypto";
import { AppError, messageOf } from "@patina/base";
import { systemNow } from "@patina/system";
import { type Authorities, type ReadAuthorities, readAuthorities, verifyRequest } from "@patina/security";
import type { Logger } from "@patina/telemetry";
import type { Context } from "hono";
import { DirectoryWatch } from "./directory-watch.ts";

/**
 * The directory watch misses changes behind a symbolic link, so the CA files are also reloaded this long after a
 * publisher's request.
 */
const RELOAD_AFTER_REQUEST_MS = 2000;
/** The key of a problem that concerns the whole CA directory. No region has this name. */
const WHOLE_DIRECTORY = "";
/** The most problems that the warning in `patina status` lists. */
const LISTED_MAX = 5;

export interface PublisherAuthOptions {
  /** The directory with the regions' CA certificates. */
  readonly authorities: string | undefined;
  /**
   * The regions in the setting `borders.existing_regions`. The CA files normally tell the router which regions to
   * expect data from. Plaintext mode has no such files, and uses this list instead.
   */
  readonly existing?: readonly string[];
  /** True if the routers run in plaintext mode, where publishers need no certificates either. */
  readonly isInsecure: boolean;
  readonly isRevoked: (id: string) => boolean;
  readonly log: Logger;
}

/** The region whose certificate signed the request. */
export interface VerifiedSender {
  readonly region: string;
  /** When the request was signed, in Unix milliseconds by the publisher's clock. */
  readonly sentMs: number;
}

export class PublisherAuth {
  readonly #options: PublisherAuthOptions;
  #authorities: Authorities = new Map();
  /** Problems already reported, by region or under `WHOLE_DIRECTORY`. */
  #problems: ReadonlyMap<string, string> = new Map();
  #watch: DirectoryWatch | undefined;
  #onRead = (): void => undefined;

  private constructor(options: PublisherAuthOptions) {
    this.#options = options;
  }

  /**
   * Loads the CAs. Throws `config-invalid` if the directory is unusable. A single bad file is only reported, because it
   * must not keep a router from starting.
   */
  static async open(options: PublisherAuthOptions): Promise<PublisherAuth> {
    const auth = new PublisherAuth(options);
    const dir = options.authorities;
    if (dir !== undefined) {
      auth.#watch = new DirectoryWatch(dir, async () => auth.#reload(dir));
      try {
        auth.#useAuthorities(await readAuthorities(dir));
      } catch (thrown) {
        auth.close();
        throw thrown;
      }
    } else if (!options.isInsecure) {
      options.log.warn("no region may publish: borders.authorities is not set");
    }
    return auth;
  }

  /** The regions that are expected to publish. In plaintext mode, others are accepted too. */
  get regions(): readonly string[] {
    return this.#allowsAnyone ? (this.#options.existing ?? []) : [...this.#authorities.keys()];
  }

  /** The warning for `patina status`, or undefined if all CA files are valid. */
  get caFilesWarning(): string | undefined {
    if (this.#problems.size === 0) return undefined;
    const listed = [...this.#problems.values()].slice(0, LISTED_MAX).join("; ");
    const more = this.#problems.size > LISTED_MAX ? `; and ${this.#problems.size - LISTED_MAX} more` : "";
    return `regions cannot publish, now or after the next start, because their CA certificates cannot be read: ${listed}${more}`;
  }

  /** Sets the single listener, which is called after each reload because `regions` may have changed. */
  onCasReloaded(listener: () => void): void {
    this.#onRead = listener;
  }

  /** Whether the router has the region's CA. In plaintext mode, every region may publish. */
  mayPublish(region: string): boolean {
    return this.#authorities.has(region) || this.#allowsAnyone;
  }

  /** The region that signed the request; undefined in plaintext mode. Throws `credential-refused`. */
  async authenticate(c: Context): Promise<VerifiedSender | undefined> {
    return this.#allowsAnyone ? undefined : this.#verify(c, new Uint8Array(await c.req.arrayBuffer()));
  }

  /**
   * Like `authenticate`, but without reading or verifying the body, so that an unknown sender can be rejected early.
   */
  async authenticateHeaders(c: Context): Promise<VerifiedSender | undefined> {
    return this.#allowsAnyone ? undefined : this.#verify(c, undefined);
  }

  async #verify(c: Context, body: Uint8Array | undefined): Promise<VerifiedSender> {
    this.#watch?.reloadWithin(RELOAD_AFTER_REQUEST_MS);
    const { pathname, search } = new URL(c.req.url);
    const request = { method: c.req.method, path: pathname + search, body };
    const authoritiesOf = (region: string): readonly X509Certificate[] => this.#authorities.get(region) ?? [];
    const trust = { authoritiesOf, isRevoked: this.#options.isRevoked };
    const verified = await verifyRequest(c.req.header("authorization"), request, trust, systemNow().wallMs);
    if (!("refused" in verified)) return { region: verified.region, sentMs: verified.atMs };
    const hint = "Copy the region's ca.crt to borders.authorities of the global agents, as <region>.crt.";
    const remedy = verified.reason === "revoked" ? {} : { hint };
    throw new AppError("credential-refused", `request refused: ${verified.refused}`, remedy);
  }

  close(): void {
    this.#watch?.close();
  }

  get #allowsAnyone(): boolean {
    return this.#options.authorities === undefined && this.#options.isInsecure;
  }

  /** Reloads the CAs. If a file is unreadable, the CAs that were loaded from it earlier stay in use. */
  async #reload(dir: string): Promise<void> {
    try {
      this.#useAuthorities(await readAuthorities(dir, this.#authorities));
    } catch (thrown) {
      const problem = messageOf(thrown);
      if (problem !== this.#problems.get(WHOLE_DIRECTORY)) {
        this.#options.log.warn(
          { problem },
          "cannot read the regions' authorities: the agent keeps using the loaded ones",
        );
      }
      this.#problems = new Map([...this.#problems, [WHOLE_DIRECTORY, problem]]);
    }
  }

  /**
   * Switches to the newly read CAs, and logs each new problem once. A region with no loaded CA cannot publish until its
   * file is corrected.
   */
  #useAuthorities({ authorities, problems }: ReadAuthorities): void {
    const { log } = this.#options;
    for (const [region, problem] of problems) {
      if (problem === this.#problems.get(region)) continue;
      if (authorities.has(region))
        log.warn({ region, problem }, "cannot read a region's authority: the agent keeps using the loaded one");
      else log.error({ region, problem }, "a region cannot publish: its authority file is invalid");
    }
    for (const [region, before] of this.#authorities) {
      const after = authorities.get(region) ?? [];
      const hasPemTextChanged = String(after) !== String(before);
      // Operators wait for this log line before they renew the region's certificates.
      if (hasPemTextChanged) log.info({ region, authorities: after.length }, "a region's authorities were replaced");
    }
    this.#authorities = authorities;
    this.#problems = problems;
    this.#onRead();
  }
}
