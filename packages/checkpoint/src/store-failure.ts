/**
 * What a failure of the store says. Retries, checks and restores all ask here, so that none takes an outage for damage.
 *
 *   outage    the store did not answer properly. That passes by itself, and says nothing about its content
 *   refusal   the server, or a guard of Patina's, does not let this caller use the store. A person has to act
 *   absence   the store works, and cannot supply this object
 *   damage    the store works, and this object is not what was written, or a checkpoint lacks it
 */
import { AppError, type ErrorCode } from "@patina/base";

const STORE_FAILURES = ["outage", "refusal", "absence", "damage"] as const;

export type StoreFailure = (typeof STORE_FAILURES)[number];

/** The server has answered, but its store is not the one for this fleet or this key. */
const OF_GUARDS = {
  "object-store-moved": "refusal",
  "store-foreign": "refusal",
  "store-differs": "refusal",
  "sealing-key-missing": "refusal",
  "sealing-key-wrong": "refusal",
  "sealing-mismatch": "refusal",
  "sealing-record-lost": "refusal",
} as const;

/** A new code of the store does not compile until it has a line here. */
type StoreCode = Extract<ErrorCode, `object-store${string}` | `sealing-${string}`>;

const BY_CODE: Readonly<Record<StoreCode, StoreFailure> & Partial<Record<ErrorCode, StoreFailure>>> = {
  "object-store-unreachable": "outage",
  "object-store-throttled": "outage",
  "object-store-timeout": "outage",
  "object-store-truncated": "outage",
  "object-store-corrupt": "outage",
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
  ...OF_GUARDS,
  "checkpoint-unknown": "absence",
  "object-store-archived": "absence",
  "checkpoint-damaged": "damage",
  // In a sealed store, a damaged manifest looks forged.
  "checkpoint-forged": "damage",
};

/**
 * Undefined for an error that is not the store's. Programs rely on the codes, and a few cover two kinds, so an error may name its own
 * in `details.failure`.
 */
export function failureOf(thrown: unknown): StoreFailure | undefined {
  if (!(thrown instanceof AppError)) return undefined;
  return STORE_FAILURES.find((it) => it === thrown.details["failure"]) ?? BY_CODE[thrown.code];
}

export function isOutage(thrown: unknown): boolean {
  return failureOf(thrown) === "outage";
}

/** Whether a checkpoint is damaged, so that another one can be tried. */
export function isDamage(thrown: unknown): thrown is AppError {
  return failureOf(thrown) === "damage";
}

/** Whether asking again for this object is of no use, so that a copy or another checkpoint has to take its place. */
export function isUnreadable(thrown: unknown): thrown is AppError {
  return isDamage(thrown) || failureOf(thrown) === "absence";
}

/** Whether a refusal is one of Patina's own guards, and not the server's. */
export function isWrongStore(thrown: unknown): boolean {
  return thrown instanceof AppError && thrown.code in OF_GUARDS;
}

/**
 * Whether a starting agent should wait: the failure may end without a change to the agent's files. Somebody can repair the server or
 * its rights, take back a move, or bring an object back from the archive.
 */
export function mayPass(thrown: unknown): boolean {
  if (!(thrown instanceof AppError)) return false;
  if (thrown.code === "object-store-moved" || thrown.code === "object-store-archived") return true;
  return isOutage(thrown) || (failureOf(thrown) === "refusal" && !isWrongStore(thrown));
}
