/**
 * Reloads an agent's certificates and keys when their files change, so that a renewal needs no restart. Unusable files
 * are reported once, and the agent keeps what it has loaded. A certificate that is not currently valid never replaces a
 * valid one. The class also warns, in the log and through findings, before the agent's certificate or a CA expires.
 */
import { isDeepStrictEqual } from "node:util";
import { AppError, messageOf, type NodeId, type Now } from "@patina/base";
import { clusterFlag } from "@patina/health";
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
const WARN_BEFORE_MS = 30 * 86_400_000;
/**
 * An enrolled host warns later, because its certificate lasts at most 30 days, and is renewed automatically with 20
 * days left.
 */
const WARN_ENROLLED_BEFORE_MS = 14 * 86_400_000;
/**
 * An expiry is urgent from this long before, as in the alert PatinaCertificateExpires. For a short-lived certificate,
 * it is urgent only in the last `URGENT_SHARE` of its lifetime.
 */
const URGENT_MS = 14 * 86_400_000;
const URGENT_SHARE = 0.1;
/**
 * Matches the alert PatinaAuthorityExpires. The warning comes early, because rotating a CA takes three deliveries of
 * files to the hosts, and clients need the new ca.crt too.
 */
const WARN_OF_AUTHORITY_MS = 90 * 86_400_000;
const WARN_EVERY_MS = 86_400_000;

export class SecurityWatch {
  readonly #options: SecurityWatchOptions;
  #security: Security;
  /** Identifies the files that `#security` was read from, because reading them at every check would take milliseconds. */
  #fingerprint: string | undefined;
  /** Why the files could not be loaded at the last check. Undefined if they could. */
  #problem: string | undefined;
  /** The last warning about each certificate. Its time is monotonic, since the wall clock may be wrong. */
  readonly #lastWarnings = new Map<string, { readonly stage: Stage; readonly atMs: number }>();
  readonly #stopChecking: Stop;
  #isClosed = false;
  readonly #renewalListeners: ((credentials: Credentials) => void)[] = [];

  constructor(options: SecurityWatchOptions) {
    this.#options = options;
    this.#security = options.security;
    this.#warnOfExpiry();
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
      areFilesGood: this.#problem === undefined,
    };
  }

  /**
   * The text of the finding `expiring-certificate`, if this agent's certificate or a CA is about to expire. The
   * threshold is lower for certificates that last only days, because they are renewed closer to their expiry.
   */
  get fault(): string | undefined {
    const { validFromMs, expiresMs, authorityExpiresMs, isEnrolled } = this.#security.credentials;
    const { wallMs } = this.#options.now();
    const expiryText = (atMs: number): string =>
      `${atMs < wallMs ? "expired" : "expires"} at ${new Date(atMs).toISOString()}`;
    if (authorityExpiresMs - wallMs < URGENT_MS)
      return `a CA of this cluster ${expiryText(authorityExpiresMs)}: replace it with \`patina fleet rotate ${clusterFlag(this.#options.cluster)}\``;
    if (expiresMs - wallMs >= Math.min(URGENT_MS, (expiresMs - validFromMs) * URGENT_SHARE)) return undefined;
    const remedy = isEnrolled
      ? "it renews itself once a signer is reachable and accepts this host"
      : "renew it with `patina fleet renew`";
    return `this agent's certificate ${expiryText(expiresMs)}: ${remedy}`;
  }

  /**
   * The text of the finding `expiring-authority`, if a CA expires within 90 days. In the last two weeks, `fault`
   * reports it instead.
   */
  get authorityWarning(): string | undefined {
    const { authorityExpiresMs } = this.#security.credentials;
    const leftMs = authorityExpiresMs - this.#options.now().wallMs;
    if (leftMs < URGENT_MS || leftMs >= WARN_OF_AUTHORITY_MS) return undefined;
    return `a CA of this cluster expires at ${new Date(authorityExpiresMs).toISOString()}, with all its certificates: replace it with \`patina fleet rotate ${clusterFlag(this.#options.cluster)}\``;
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
      if (fingerprint !== this.#fingerprint) {
        const security = await readSecurity(paths, cluster, role);
        if (this.#isClosed) return;
        if (!isDeepStrictEqual(security, this.#security)) this.#replace(security);
        // The fingerprint was taken before the read, so the next check notices a change during the read.
        this.#fingerprint = fingerprint;
      }
      this.#problem = undefined;
    } catch (thrown) {
      const problem = messageOf(thrown);
      if (problem !== this.#problem)
        log.warn({ problem }, "cannot load the security files: the agent keeps using the loaded ones");
      this.#problem = problem;
    }
    this.#warnOfExpiry();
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
    if (whyInvalid !== undefined && validityProblem(this.#security.credentials, wallMs) === undefined) {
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
    this.#lastWarnings.clear();
    const expires = new Date(credentials.expiresMs).toISOString();
    log.info({ expires, sealingEpoch: keyring.primary, newestEpoch: newestEpoch(keyring) }, "security files replaced");
  }

  #warnOfExpiry(): void {
    const { wallMs } = this.#options.now();
    const { credentials } = this.#security;
    const early = wallMs < credentials.validFromMs;
    const warnMs = credentials.isEnrolled ? WARN_ENROLLED_BEFORE_MS : WARN_BEFORE_MS;
    if (early) this.#warn("the certificate", "early", credentials.validFromMs);
    else this.#warn("the certificate", stageOf(credentials.expiresMs - wallMs, warnMs), credentials.expiresMs);
    this.#warn("a CA", stageOf(credentials.authorityExpiresMs - wallMs), credentials.authorityExpiresMs);
  }

  /**
   * Warns when the stage changes, and then once a day. `atMs` is the certificate's expiry or, in the `early` stage, the
   * start of its validity.
   */
  #warn(what: string, stage: Stage, atMs: number): void {
    const { log, now } = this.#options;
    const { monotonicMs } = now();
    const lastWarning = this.#lastWarnings.get(what);
    if (stage === lastWarning?.stage && monotonicMs < lastWarning.atMs + WARN_EVERY_MS) return;
    this.#lastWarnings.set(what, { stage, atMs: monotonicMs });
    const at = new Date(atMs).toISOString();
    if (stage === "soon")
      log.warn({ expires: at }, `${what} expires soon: other members will refuse new connections after that`);
    if (stage === "over")
      log.error({ expires: at }, `${what} has expired: other members refuse new connections until it is renewed`);
    if (stage === "early")
      log.error({ from: at }, `${what} is not valid yet, and other members refuse new connections: is a clock wrong?`);
  }
}

/** Where a certificate is in its lifetime: not valid yet, valid, expiring soon, or expired. */
type Stage = "early" | "good" | "soon" | "over";

function stageOf(leftMs: number, warnMs = WARN_BEFORE_MS): Stage {
  if (leftMs <= 0) return "over";
  return leftMs <= warnMs ? "soon" : "good";
}
