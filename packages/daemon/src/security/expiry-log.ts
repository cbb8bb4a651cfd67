/**
 * Logs warnings about the validity of an agent's certificate, and of its cluster's certificate authority (CA).
 * `SecurityWatch` calls it every two seconds. A warning is repeated only once a day, unless the certificate reaches
 * another stage of its lifetime. An _enrolled_ host is one that renews its certificate automatically.
 */
import type { Now } from "@patina/base";
import type { Credentials } from "@patina/security";
import type { Logger } from "@patina/telemetry";

const WARN_BEFORE_MS = 30 * 86_400_000;
/**
 * An enrolled host warns later, because its certificate lasts at most 30 days, and is renewed automatically with 20
 * days left.
 */
const WARN_ENROLLED_BEFORE_MS = 14 * 86_400_000;
const WARN_EVERY_MS = 86_400_000;

type Stage = "not-yet-valid" | "valid" | "expiring" | "expired";

export class ExpiryLog {
  readonly #log: Logger;
  readonly #now: () => Now;
  /** Each certificate's last recorded stage. Its time is monotonic, since the wall clock may be wrong. */
  readonly #lastWarnings = new Map<string, { readonly stage: Stage; readonly atMs: number }>();

  constructor(log: Logger, now: () => Now) {
    this.#log = log;
    this.#now = now;
  }

  warnIfDue(credentials: Credentials): void {
    const { wallMs } = this.#now();
    const isNotYetValid = wallMs < credentials.validFromMs;
    const warnMs = credentials.isEnrolled ? WARN_ENROLLED_BEFORE_MS : WARN_BEFORE_MS;
    if (isNotYetValid) this.#warn("the certificate", "not-yet-valid", credentials.validFromMs);
    else this.#warn("the certificate", stageOf(credentials.expiresMs - wallMs, warnMs), credentials.expiresMs);
    this.#warn("a CA", stageOf(credentials.authorityExpiresMs - wallMs), credentials.authorityExpiresMs);
  }

  /** Call it when the certificates were replaced, so that a warning about the new ones is not held back. */
  reset(): void {
    this.#lastWarnings.clear();
  }

  /**
   * Warns when the stage changes, and then once a day. The stage `valid` is recorded, but logs nothing. `atMs` is the
   * certificate's expiry or, if it is not yet valid, the start of its validity.
   */
  #warn(what: string, stage: Stage, atMs: number): void {
    const log = this.#log;
    const { monotonicMs } = this.#now();
    const lastWarning = this.#lastWarnings.get(what);
    if (stage === lastWarning?.stage && monotonicMs < lastWarning.atMs + WARN_EVERY_MS) return;
    this.#lastWarnings.set(what, { stage, atMs: monotonicMs });
    const at = new Date(atMs).toISOString();
    if (stage === "expiring")
      log.warn({ expires: at }, `${what} expires soon: other members will refuse new connections after that`);
    if (stage === "expired")
      log.error({ expires: at }, `${what} has expired: other members refuse new connections until it is renewed`);
    if (stage === "not-yet-valid")
      log.error({ from: at }, `${what} is not valid yet, and other members refuse new connections: is a clock wrong?`);
  }
}

function stageOf(leftMs: number, warnMs = WARN_BEFORE_MS): Stage {
  if (leftMs <= 0) return "expired";
  return leftMs <= warnMs ? "expiring" : "valid";
}
