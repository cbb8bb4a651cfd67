/**
 * Classifies the errors of an object store. Retries, checks and restores all use this one table, so that none of them
 * mistakes an outage for a damaged backup. There are four kinds of failure:
 *
 * - `outage`: the store did not respond properly. This is temporary, and says nothing about the store's content.
 * - `refusal`: the server, or one of Patina's own checks, does not let this caller use the store. A person has to act.
 * - `absence`: the store works, but cannot supply this object.
 * - `damage`: the store works, but an object differs from what was written, or is missing from a checkpoint.
 */
import { AppError, type ErrorCode } from "@patina/base";

const STORE_FAILURES = ["outage", "refusal", "absence", "damage"] as const;

export type StoreFailure = (typeof STORE_FAILURES)[number];

/** The errors of Patina's own checks. The server responded, but the store does not match this fleet or this key. */
const WRONG_STORE_CODES = {
  "object-store-moved": "refusal",
  "store-foreign": "refusal",
  "store-differs": "refusal",
  "sealing-key-missing": "refusal",
  "sealing-key-wrong": "refusal",
  "sealing-mismatch": "refusal",
  "sealing-record-lost": "refusal",
} as const;

/** This type makes the compiler demand an entry in `BY_CODE` for every new store error code. */
type StoreCode = Extract<ErrorCode, `object-store${string}` | `sealing-${string}`>;

const BY_CODE: Readonly<Record<StoreCode, StoreFailure> & Partial<Record<ErrorCode, StoreFailure>>> = {
  "object-store-unreachable": "outage",
  "object-store-throttled": "outage",
  "object-store-timeout": "outage",
  "object-store-truncated": "outage",
  // The bytes may have changed in transit. If retries get the same wrong bytes, the error overrides this with `damage`.
  "object-store-corrupt": "outage",
  // The general code, for a rejection that has no code of its own.
  "object-store": "refusal",
  "object-store-no-credentials": "refusal",
  "object-store-key-unknown": "refusal",
  "object-store-secret-wrong": "refusal",
  "object-store-credentials-expired": "refusal",
  "object-store-access-denied": "refusal",
  "object-store-bucket-absent": "refusal",
  "object-store-region": "refusal",
  "object-store-clock": "refusal",
  "object-store-not-s3": "refusal",
  "object-store-full": "refusal",
  "object-store-not-create-only": "refusal",
  "object-store-unsupported": "refusal",
  ...WRONG_STORE_CODES,
  "checkpoint-unknown": "absence",
  "object-store-archived": "absence",
  "checkpoint-damaged": "damage",
  // In a signed or encrypted store, a damaged manifest cannot be told from a forged one.
  "checkpoint-forged": "damage",
};

/**
 * Returns the kind of failure, or undefined if the error is not about the store. A few codes cover two kinds, and
 * cannot be split because clients rely on them. An error can therefore override its kind in `details.failure`.
 */
export function failureOf(thrown: unknown): StoreFailure | undefined {
  if (!(thrown instanceof AppError)) return undefined;
  const override = STORE_FAILURES.find((kind) => kind === thrown.details["failure"]);
  return override ?? BY_CODE[thrown.code];
}

export function isOutage(thrown: unknown): boolean {
  return failureOf(thrown) === "outage";
}

/** Whether a checkpoint is damaged, so that another one can be tried. */
export function isDamage(thrown: unknown): thrown is AppError {
  return failureOf(thrown) === "damage";
}

/** Whether retrying this object is pointless, so that the caller needs a copy or another checkpoint. */
export function isUnreadable(thrown: unknown): thrown is AppError {
  return isDamage(thrown) || failureOf(thrown) === "absence";
}

/** Whether a bucket's lock rule protects the object. Unlike a missing permission, this leaves older objects deletable. */
export function isLocked(thrown: unknown): boolean {
  return thrown instanceof AppError && thrown.details["deniedBy"] === "lock";
}

/** Whether Patina itself rejected the store, because it does not match the fleet or the key. */
export function isWrongStore(thrown: unknown): boolean {
  return thrown instanceof AppError && thrown.code in WRONG_STORE_CODES;
}

/**
 * Whether the failure can be fixed without changing the agent's files, so that a starting agent should wait rather than
 * exit. For example, someone can repair the server or its permissions.
 */
export function isWorthWaitingFor(thrown: unknown): boolean {
  if (!(thrown instanceof AppError)) return false;
  if (thrown.code === "object-store-moved") return true; // The move of the backups to another store can be reverted.
  if (thrown.code === "object-store-archived") return true; // The object can be retrieved from the archive.
  const isRefusedByServer = failureOf(thrown) === "refusal" && !isWrongStore(thrown);
  return isOutage(thrown) || isRefusedByServer;
}
