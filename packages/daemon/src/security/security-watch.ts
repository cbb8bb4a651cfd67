/**
 * Reloads an agent's certificates and keys when their files change, so that a renewal needs no restart. Every two
 * seconds, `check` compares the files' fingerprint with the last one, reads them if it differs, and hands the result to
 * the agent. Unusable files are reported once, and the agent keeps what it has loaded. A certificate that is not
 * currently valid, such as one that starts tomorrow, never replaces a valid one.
 *
 * `Security` consists of the TLS `credentials` and of a `keyring`, whose keys encrypt ("seal") datagrams and are
 * numbered by _epoch_. The class also reports when the loaded certificate or a CA is about to expire.
 */
import { isDeepStrictEqual } from "node:util";
import { AppError, messageOf, type NodeId, type Now } from "@patina/base";
import {
  type Credentials,
  newestEpoch,
  readSecurity,
  type Role,
  type Security,
  securityFingerprint,
  type SecurityPaths,
  validityProblem,
} from "@patina/security";
import { everySecondsWithoutOverlap, type Stop } from "@patina/system";
import type { Logger, SecurityStatus } from "@patina/telemetry";
import { earlyCaExpiryText, urgentExpiryText } from "./expiry-findings.ts";
import { ExpiryLog } from "./expiry-log.ts";

export interface SecurityWatchOptions {
  readonly paths: SecurityPaths;
  readonly cluster: string;
  readonly role: Role;
  readonly node: NodeId;
  readonly security: Security;
  readonly log: Logger;
  readonly now: () => Now;
  readonly onReplaced: (security: Security) => void;
}

/** The files are polled, because checking four small files is cheap, and also works for symbolic links. */
const CHECK_EVERY_SECONDS = 2;

export class SecurityWatch {
  readonly #options: SecurityWatchOptions;
  #security: Security;
  /** Identifies the files that `#security` was read from, because reading them at every check takes milliseconds. */
  #loadedFingerprint: string | undefined;
  /** Why the files could not be loaded at the last check. Undefined if they could. */
  #loadError: string | undefined;
  readonly #expiryLog: ExpiryLog;
  readonly #stopChecking: Stop;
  #isClosed = false;
  readonly #renewalListeners: ((credentials: Credentials) => void)[] = [];

  constructor(options: SecurityWatchOptions) {
    this.#options = options;
    this.#security = options.security;
    this.#expiryLog = new ExpiryLog(options.log, options.now);
    this.#expiryLog.warnIfDue(this.credentials);
    this.#stopChecking = everySecondsWithoutOverlap(CHECK_EVERY_SECONDS, async () => this.check());
  }

  /** The current certificate and key. */
  get credentials(): Credentials {
    return this.#security.credentials;
  }

  /** Calls back with each new certificate. */
  follow(listener: (credentials: Credentials) => void): void {
    this.#renewalListeners.push(listener);
  }

  status(): SecurityStatus {
    const { credentials, keyring } = this.#security;
    return {
      memberExpiresMs: credentials.expiresMs,
      authorityExpiresMs: credentials.authorityExpiresMs,
      sealingEpoch: keyring.primary,
      newestEpoch: newestEpoch(keyring),
      areFilesGood: this.#loadError === undefined,
    };
  }

  /** The health warning `expiring-certificate`, if this agent's certificate or a CA is about to expire. */
  get fault(): string | undefined {
    return urgentExpiryText(this.credentials, this.#options.cluster, this.#options.now().wallMs);
  }

  /** The health warning `expiring-authority`, which announces a CA's expiry before `fault` does. */
  get authorityWarning(): string | undefined {
    return earlyCaExpiryText(this.credentials, this.#options.cluster, this.#options.now().wallMs);
  }

  /** The time at which the certificate expired, in ISO 8601. Undefined if it has not expired. */
  get expiredAt(): string | undefined {
    const { expiresMs } = this.#security.credentials;
    return this.#options.now().wallMs < expiresMs ? undefined : new Date(expiresMs).toISOString();
  }

  close(): void {
    this.#isClosed = true;
    this.#stopChecking();
  }

  /** Reloads the files if they have changed, and logs any due warnings. It is called every two seconds. */
  async check(): Promise<void> {
    const { paths, cluster, role, log } = this.#options;
    try {
      const fingerprint = await securityFingerprint(paths);
      if (fingerprint !== this.#loadedFingerprint) {
        const security = await readSecurity(paths, cluster, role);
        if (this.#isClosed) return;
        if (!isDeepStrictEqual(security, this.#security)) this.#replace(security);
        // The fingerprint was taken before the read, so the next check notices a change during the read.
        this.#loadedFingerprint = fingerprint;
      }
      this.#loadError = undefined;
    } catch (thrown) {
      const problem = messageOf(thrown);
      if (problem !== this.#loadError)
        log.warn({ problem }, "cannot load the security files: the agent keeps using the loaded ones");
      this.#loadError = problem;
    }
    this.#expiryLog.warnIfDue(this.credentials);
  }

  /**
   * Switches to the new files. Throws if the certificate is another node's, or is invalid while the current one is
   * valid.
   */
  #replace(security: Security): void {
    const { node, log, now, onReplaced } = this.#options;
    const { credentials, keyring } = security;
    const { wallMs } = now();
    const whyInvalid = validityProblem(credentials, wallMs);
    const isLoadedCertificateValid = (): boolean => validityProblem(this.credentials, wallMs) === undefined;
    if (whyInvalid !== undefined && isLoadedCertificateValid()) {
      throw new AppError(
        "config-invalid",
        `the new certificate was not loaded, because the current one is still valid: ${whyInvalid}`,
      );
    }
    if (credentials.self.node !== node) {
      throw new AppError("config-invalid", `the certificate is for node ${credentials.self.node}, not for ${node}`);
    }
    onReplaced(security);
    this.#security = security;
    for (const listener of this.#renewalListeners) listener(credentials);
    this.#expiryLog.reset();
    const expires = new Date(credentials.expiresMs).toISOString();
    log.info({ expires, sealingEpoch: keyring.primary, newestEpoch: newestEpoch(keyring) }, "security files replaced");
  }
}
