/**
 * Converts the errors of S3 servers, of the AWS SDK and of the network to Patina's errors, and tells the retry logic
 * which of them are worth another attempt.
 *
 * Each known error has a remedy: an error code, a description and a hint for the operator. For example, `NoSuchBucket`
 * becomes "cannot read KEY in URL: the bucket does not exist (…)". The code also implies the kind of failure, such as a
 * temporary outage, a refusal or damaged data. Where that would be wrong, `details.failure` overrides it.
 */
import { AppError, messageOf } from "@patina/base";
import type { StoreFailure } from "../store-failure.ts";
import {
  CONSOLE_PORT,
  CORRUPT,
  DENIED,
  EXPIRED,
  KEY_UNKNOWN,
  LOCKED,
  NOT_S3,
  REMEDIES,
  REMEDIES_BY_STATUS,
  type Remedy,
  SECRET_WRONG,
  TIMEOUT,
  UNREACHABLE,
} from "./remedies.ts";
import { CorruptError } from "./request-errors.ts";

export interface S3Context {
  /** The operation for the error message, such as "write" in "cannot write KEY". */
  readonly verb: string;
  readonly key: string;
  readonly url: string;
  readonly bucket: string;
  /** This host's clock minus the server's, if both are known. */
  readonly skewMs: number | undefined;
  /** The error of the previous attempt, if there was one. */
  readonly earlier: unknown;
  /** The warning, if the host names a proxy that the request has not used. */
  readonly ignoredProxy?: string | undefined;
}

/**
 * Converts any error to an `AppError`, and never throws. An error without a specific remedy gets the code
 * `object-store`.
 */
export function s3Error(
  thrown: unknown,
  { verb, key, url, bucket, skewMs, earlier, ignoredProxy }: S3Context,
): AppError {
  if (thrown instanceof AppError) return thrown;
  const remedy = remedyOf(thrown);
  const skew = remedy?.code === "object-store-clock" ? skewMs : undefined;
  const what = remedy === undefined ? messageOf(thrown) : `${remedy.what} (${originalMessage(thrown)})`;
  const suffix = skew === undefined ? redirectSuffix(thrown) : `, by ${(skew / 1000).toFixed(0)} s`;
  // Only repeated reads can prove that a stored object is damaged, so the earlier error counts only for a read.
  const earlierRead = verb === "read" ? earlier : undefined;
  const failure = remedy?.failure ?? failureOverride(thrown, remedy, earlierRead);
  const details: Record<string, string | number> = { object: key, store: url, bucket };
  if (skew !== undefined) details["skewMs"] = skew;
  if (failure !== undefined) details["failure"] = failure;
  if (remedy === LOCKED) details["deniedBy"] = "lock";
  const message = `cannot ${verb} ${key || "the objects"} in ${url}: ${what}${suffix}`;
  const hint = hintFor(remedy, ignoredProxy);
  return new AppError(remedy?.code ?? "object-store", message, { cause: thrown, hint, details });
}

function remedyOf(thrown: unknown): Remedy | undefined {
  const byName = REMEDIES[nameOf(thrown)];
  if (byName !== undefined) return byName;
  // MinIO gives this error the general name `InvalidArgument`.
  if (messageOf(thrown).includes("must be made to API port")) return CONSOLE_PORT;
  const status = statusOf(thrown);
  if (status !== undefined && REMEDIES_BY_STATUS[status] !== undefined) return REMEDIES_BY_STATUS[status];
  if (status === 200) return NOT_S3; // The SDK took the reply for success, and then could not parse it.
  const { cause } = (thrown ?? {}) as { cause?: unknown };
  return cause === undefined ? undefined : remedyOf(cause);
}

function originalMessage(thrown: unknown): string {
  const [firstLine = ""] = messageOf(thrown).split("\n");
  const name = nameOf(thrown);
  return firstLine === "" || firstLine === name || firstLine === "UnknownError" ? name : `${name}: ${firstLine}`;
}

/** A redirect names the host that serves the bucket. Other errors get no suffix. */
function redirectSuffix(thrown: unknown): string {
  const { Endpoint: host } = (thrown ?? {}) as { Endpoint?: unknown };
  return typeof host === "string" ? `; the store names ${host}` : "";
}

function hintFor(remedy: Remedy | undefined, proxyWarning: string | undefined): string {
  if (remedy === undefined) return "Check endpoint= and region= in the store's URL, and the store's own log.";
  const mayNeedProxy = remedy === UNREACHABLE || remedy === TIMEOUT;
  return mayNeedProxy && proxyWarning !== undefined ? `${proxyWarning}.` : remedy.hint;
}

/** Returns the kind of failure in the cases where the error code alone would give the wrong kind. */
function failureOverride(thrown: unknown, remedy: Remedy | undefined, earlierRead: unknown): StoreFailure | undefined {
  // A faulty network corrupts different bytes each time, so the same wrong digest twice means that the stored object is
  // damaged.
  if (thrown instanceof CorruptError && messageOf(earlierRead) === thrown.message) return "damage";
  const status = statusOf(thrown) ?? 0;
  // An unrecognised error would count as a refusal, but server errors and write conflicts (409) are temporary.
  return remedy === undefined && (status >= 500 || status === 409) ? "outage" : undefined;
}

/** Whether the error affects only this attempt, so that an immediate retry may succeed. */
export function isOneOffFailure(thrown: unknown): boolean {
  const remedy = remedyOf(thrown);
  const status = statusOf(thrown);
  // After a clock error, the SDK signs the next request with the store's time. AWS returns 409 to one of two concurrent
  // writes.
  const { $metadata: metadata } = (thrown ?? {}) as { $metadata?: { clockSkewCorrected?: boolean } };
  const isClockError = metadata?.clockSkewCorrected === true || remedy?.code === "object-store-clock";
  return isClockError || (status === 409 && remedy !== LOCKED) || remedy === CORRUPT;
}

export function isLockRefusal(thrown: unknown): boolean {
  return remedyOf(thrown) === LOCKED;
}

export function isClosedConnection(thrown: unknown): boolean {
  return ["ECONNRESET", "EPIPE"].includes(nameOf(thrown));
}

/**
 * Whether fresh credentials might help. That includes a plain denial, which some servers return for a deleted access
 * key.
 */
export function isCredentialError(thrown: unknown): boolean {
  const remedy = remedyOf(thrown);
  return remedy !== undefined && [KEY_UNKNOWN, SECRET_WRONG, EXPIRED, DENIED].includes(remedy);
}

export function statusOf(thrown: unknown): number | undefined {
  const { $metadata: metadata } = (thrown ?? {}) as { $metadata?: { httpStatusCode?: number } };
  return metadata?.httpStatusCode;
}

/**
 * Returns the name of an error. S3 servers put it in `Code`, Node in `code`, and the SDK in `name`. The first of these
 * that has a remedy is preferred.
 */
export function nameOf(thrown: unknown): string {
  const { name, code, Code } = (thrown ?? {}) as { name?: unknown; code?: unknown; Code?: unknown };
  const named = [Code, code, name].find((each) => typeof each === "string" && each in REMEDIES);
  return String(named ?? name);
}
