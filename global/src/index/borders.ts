/** Identifies the region of a request by its signing certificate and the regions' authorities. */
import type { X509Certificate } from "node:crypto";
import { AppError, messageOf } from "@patina/base";
import { systemNow } from "@patina/system";
import { type Authorities, hostId, type ReadAuthorities, readAuthorities, verifyRequest } from "@patina/security";
import type { Logger } from "@patina/telemetry";
import type { Context } from "hono";
import { DirectoryWatch } from "./directory-watch.js";

/** A file behind a symbolic link changes unnoticed, so the files are also read this long after a border's request. */
const LOOK_AFTER_REQUEST_MS = 2000;
/** Problems that are shown at once. */
const LISTED_MAX = 5;

export interface BordersOptions {
  /** The directory with the regions' authorities. */
  readonly authorities: string | undefined;
  /** The names in `borders.existing_regions`. In plaintext mode, nothing else tells the router to wait for them. */
  readonly existing?: readonly string[];
  /** Members use plaintext here, so borders need no certificates either. */
  readonly isInsecure: boolean;
  readonly isRevoked: (id: string) => boolean;
  readonly log: Logger;
}

/** The region whose certificate signed the request. */
export interface Holder {
  readonly region: string;
  /** When the request was signed, in Unix ms by the border's clock. */
  readonly sentMs: number;
}

export class Borders {
  readonly #options: BordersOptions;
  #authorities: Authorities = new Map();
  /** Problems already reported, by region; the empty name stands for the directory itself. */
  #problems: ReadonlyMap<string, string> = new Map();
  #watch: DirectoryWatch | undefined;
  #onRead = (): void => undefined;

  private constructor(options: BordersOptions) {
    this.#options = options;
  }

  /** Throws `config-invalid` when the directory is unusable. A bad file in it must not keep a router from starting. */
  static async open(options: BordersOptions): Promise<Borders> {
    const borders = new Borders(options);
    const dir = options.authorities;
    if (dir !== undefined) {
      borders.#watch = new DirectoryWatch(dir, async () => borders.#look(dir));
      try {
        borders.#take(await readAuthorities(dir));
      } catch (thrown) {
        borders.close();
        throw thrown;
      }
    } else if (!options.isInsecure) {
      options.log.warn("no region may publish: borders.authorities is not set");
    }
    return borders;
  }

  /** The regions that may publish. */
  get regions(): readonly string[] {
    return this.#isOpen ? (this.#options.existing ?? []) : [...this.#authorities.keys()];
  }

  /** What is wrong with the authorities, in words; undefined if nothing is. */
  get fault(): string | undefined {
    if (this.#problems.size === 0) return undefined;
    const listed = [...this.#problems.values()].slice(0, LISTED_MAX).join("; ");
    const more = this.#problems.size > LISTED_MAX ? `; and ${this.#problems.size - LISTED_MAX} more` : "";
    return `regions cannot publish, now or after the next start, because their authorities cannot be read: ${listed}${more}`;
  }

  /** Calls the one listener whenever the regions that may publish may have changed. */
  onRead(listener: () => void): void {
    this.#onRead = listener;
  }

  /** True for every region in plaintext mode. */
  mayPublish(region: string): boolean {
    return this.#authorities.has(region) || this.#isOpen;
  }

  /** The region that signed the request; undefined in plaintext mode. Throws `credential-refused`. */
  async holderOf(c: Context): Promise<Holder | undefined> {
    return this.#isOpen ? undefined : this.#verify(c, new Uint8Array(await c.req.arrayBuffer()));
  }

  /** Like `holderOf`, but it leaves the body unread. */
  async claimantOf(c: Context): Promise<Holder | undefined> {
    return this.#isOpen ? undefined : this.#verify(c, undefined);
  }

  async #verify(c: Context, body: Uint8Array | undefined): Promise<Holder> {
    this.#watch?.lookWithin(LOOK_AFTER_REQUEST_MS);
    const { pathname, search } = new URL(c.req.url);
    const request = { method: c.req.method, path: pathname + search, body };
    const find = (region: string): readonly X509Certificate[] => this.#authorities.get(region) ?? [];
    const verified = await verifyRequest(c.req.header("authorization"), request, find, systemNow().wallMs);
    if ("refused" in verified) {
      throw new AppError("credential-refused", `request refused: ${verified.refused}`, {
        hint: "Copy the region's ca.crt to borders.authorities of the global agents, as <region>.crt.",
      });
    }
    const { region, node, atMs } = verified;
    if (!this.#options.isRevoked(hostId(region, node))) return { region, sentMs: atMs };
    throw new AppError("credential-refused", "request refused: its host was revoked");
  }

  close(): void {
    this.#watch?.close();
  }

  get #isOpen(): boolean {
    return this.#options.authorities === undefined && this.#options.isInsecure;
  }

  /** An unreadable file leaves the loaded authorities in place. */
  async #look(dir: string): Promise<void> {
    try {
      this.#take(await readAuthorities(dir, this.#authorities));
    } catch (thrown) {
      const problem = messageOf(thrown);
      if (problem !== this.#problems.get("")) {
        this.#options.log.warn(
          { problem },
          "cannot read the regions' authorities: the agent keeps using the loaded ones",
        );
      }
      this.#problems = new Map([...this.#problems, ["", problem]]);
    }
  }

  /** Reports a problem once. A region without loaded authorities cannot publish until its file is corrected. */
  #take({ authorities, problems }: ReadAuthorities): void {
    const { log } = this.#options;
    for (const [region, problem] of problems) {
      if (problem === this.#problems.get(region)) continue;
      if (authorities.has(region))
        log.warn({ region, problem }, "cannot read a region's authority: the agent keeps using the loaded one");
      else log.error({ region, problem }, "a region cannot publish: its authority file is invalid");
    }
    for (const [region, before] of this.#authorities) {
      const after = authorities.get(region) ?? [];
      // Operators wait for this line before they renew the region's certificates.
      if (String(after) !== String(before))
        log.info({ region, authorities: after.length }, "a region's authorities were replaced");
    }
    this.#authorities = authorities;
    this.#problems = problems;
    this.#onRead();
  }
}
