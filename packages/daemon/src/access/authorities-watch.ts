/**
 * Loads the certificate authorities (CAs) of other clusters from the directory `api.authorities`, and reloads them when
 * the files change. The agent needs these CAs to authenticate members of other clusters, for example a router that
 * calls a regional agent, and to verify the agents that it calls over HTTPS.
 */
import type { X509Certificate } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { type Authorities, readAuthorities } from "@patina/security";
import { everySecondsWithoutOverlap, fileFingerprint, type Stop } from "@patina/system";
import type { Logger } from "@patina/telemetry";

const CHECK_EVERY_SECONDS = 2;

export class AuthoritiesWatch {
  /** Undefined if `api.authorities` is not set, in which case no CAs are loaded. */
  readonly #dir: string | undefined;
  readonly #log: Logger;
  #authorities: Authorities = new Map();
  #texts = "";
  #fault: string | undefined;
  /** The directory's fingerprint at the last read. It is undefined after a failed read, so that the read is retried. */
  #fingerprint: string | undefined;
  #stopChecking: Stop | undefined;

  private constructor(dir: string | undefined, log: Logger) {
    this.#dir = dir;
    this.#log = log;
  }

  /**
   * Does not throw for a missing directory, but reports it in `fault`, so that it can be fixed while the agent runs.
   */
  static async open(dir: string | undefined, log: Logger): Promise<AuthoritiesWatch> {
    const watch = new AuthoritiesWatch(dir, log);
    await watch.#reloadIfChanged();
    if (dir !== undefined)
      watch.#stopChecking = everySecondsWithoutOverlap(CHECK_EVERY_SECONDS, async () => watch.#reloadIfChanged());
    return watch;
  }

  /** The CAs of a cluster. The list is empty for an unknown cluster. */
  of(cluster: string): readonly X509Certificate[] {
    return this.#authorities.get(cluster) ?? [];
  }

  /** All the CA certificates as one PEM text. It is precomputed, because every outgoing HTTPS request needs it. */
  get pemBundle(): string {
    return this.#texts;
  }

  /** Describes why the files cannot be used. Undefined if they were all loaded. */
  get fault(): string | undefined {
    return this.#fault;
  }

  close(): void {
    this.#stopChecking?.();
  }

  async #reloadIfChanged(): Promise<void> {
    if (this.#dir === undefined) return;
    const fingerprint = fingerprintOf(this.#dir);
    if (fingerprint !== undefined && fingerprint === this.#fingerprint) return;
    try {
      const { authorities, problems } = await readAuthorities(this.#dir, this.#authorities);
      this.#authorities = authorities;
      this.#texts = [...authorities.values()].flat().map(String).join("");
      const [problem] = problems.values();
      this.#setFault(problem);
    } catch (thrown) {
      this.#setFault(messageOf(thrown));
    }
    this.#fingerprint = this.#fault === undefined ? fingerprint : undefined;
  }

  #setFault(problem: string | undefined): void {
    if (problem !== undefined && problem !== this.#fault) this.#log.warn({ problem }, "cannot read api.authorities");
    this.#fault = problem;
  }
}

/**
 * Returns a text that changes whenever a file in the directory changes. Returns undefined if a file is inaccessible;
 * the caller then tries to read the files, which produces the error message.
 */
function fingerprintOf(dir: string): string | undefined {
  try {
    return readdirSync(dir)
      .map((name) => `${name}:${fileFingerprint(join(dir, name))}`)
      .join();
  } catch {
    return undefined;
  }
}
