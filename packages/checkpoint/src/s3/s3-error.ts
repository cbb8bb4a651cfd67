/**
 * Converts the errors of S3 servers, of the AWS SDK and of the network to Patina's errors, each with a code and a hint
 * for the operator. Errors that need different remedies get different codes. `store-failure.ts` then uses the code to
 * tell an outage from a rejection or from damage.
 */
import { AppError, type ErrorCode, messageOf } from "@patina/base";
import type { StoreFailure } from "../store-failure.js";

/** A reply that no S3 server gives: from a captive portal, a wrong proxy or a wrong port. */
export class NotS3Error extends Error {
  override readonly name = "NotS3Error";
}

/** The body ended before its announced length. */
export class TruncatedError extends Error {
  override readonly name = "TruncatedError";
}

/** The bytes do not match the store's own digest. */
export class CorruptError extends Error {
  override readonly name = "CorruptError";
}

/** The proxy of `HTTPS_PROXY` does not answer, or does not get through to the store. */
export class ProxyUnreachableError extends Error {
  override readonly name = "ProxyUnreachableError";
}

/** The proxy requires a password, or does not allow connections to the store. */
export class ProxyRefusedError extends Error {
  override readonly name = "ProxyRefusedError";
}

/** The provider of a cloud role's credentials has worked before, but returns none now. */
export class RoleUnreachableError extends Error {
  override readonly name = "RoleUnreachableError";
}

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

interface Remedy {
  readonly code: ErrorCode;
  readonly what: string;
  readonly hint: string;
  /** The kind of failure. It is set only where it differs from the kind that `code` implies. */
  readonly failure?: StoreFailure;
}

const DENIED: Remedy = {
  code: "object-store-access-denied",
  what: "these credentials lack a permission",
  hint: "Allow them to get, put and list objects under the prefix. They need to delete objects only if they prune checkpoints.",
};
const KEY_UNKNOWN: Remedy = {
  code: "object-store-key-unknown",
  what: "the store does not know this access key id",
  hint: "Correct AWS_ACCESS_KEY_ID or the profile; create a new key if this one was deleted.",
};
const SECRET_WRONG: Remedy = {
  code: "object-store-secret-wrong",
  what: "the secret does not belong to the access key id",
  hint: "Correct AWS_SECRET_ACCESS_KEY or the profile; a proxy that rewrites requests breaks signatures, too.",
};
const EXPIRED: Remedy = {
  code: "object-store-credentials-expired",
  what: "the credentials have expired",
  hint: "Put new ones into the profile's file, which needs no restart, or use a source that renews them, such as a role. New ones in the environment need a restart.",
};
const THROTTLED: Remedy = {
  code: "object-store-throttled",
  what: "the store is still limiting the request rate after retries",
  hint: "Try again later; raise the store's request limit if this happens often.",
};
const FULL: Remedy = {
  code: "object-store-full",
  what: "the store is full, or a quota is reached",
  hint: "Free space, raise the quota, or shorten the retention.",
};
const TIMEOUT: Remedy = {
  code: "object-store-timeout",
  what: "the store did not answer in time",
  hint: "Check the store, the network and HTTPS_PROXY. Patina never reads an object that was written in part.",
};
const UNREACHABLE: Remedy = {
  code: "object-store-unreachable",
  what: "the store cannot be reached",
  hint: "Check the endpoint, its name in the DNS, its port and its certificate. Behind a proxy, set HTTPS_PROXY=http://HOST:PORT.",
};
const PROXY_UNREACHABLE: Remedy = {
  code: "object-store-unreachable",
  what: "the store cannot be reached through the proxy",
  hint: "Check HTTPS_PROXY and the endpoint. If the store needs no proxy, add its host to NO_PROXY.",
};
const PROXY_REFUSED: Remedy = {
  code: "object-store-unreachable",
  what: "the proxy refuses the connection to the store",
  hint: "Allow the store at the proxy, write HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT, or add the store's host to NO_PROXY.",
  failure: "refusal",
};
const CERTIFICATE: Remedy = {
  code: "object-store-unreachable",
  what: "the store's certificate is not trusted",
  hint: "Correct the endpoint, or add the CA that signed the certificate to /etc/ssl/certs or NODE_EXTRA_CA_CERTS, and restart the agent.",
  failure: "refusal",
};
const NOT_S3: Remedy = {
  code: "object-store-not-s3",
  what: "the server at this endpoint is not an S3 server",
  hint: "Correct the endpoint, or remove the proxy or login page in front of it.",
};
const CORRUPT: Remedy = {
  code: "object-store-corrupt",
  what: "bytes changed in transit or in the store",
  hint: "Look for a faulty network or disk. If the object in the store is damaged, restore another checkpoint.",
};
const REGION: Remedy = {
  code: "object-store-region",
  what: "the bucket is in another region",
  hint: "Put the bucket's region in the URL: region=…. If the store names another host, make that the endpoint=….",
};
const UNSUPPORTED: Remedy = {
  code: "object-store-unsupported",
  what: "the store does not support create-only writes (If-None-Match)",
  hint: "Use a store that does, or add create_only=0 to its URL. `patina checkpoint doctor` says what that risks.",
};

/** The remedies by error name, which comes from the S3 server, the SDK, Node or one of the classes above. */
const REMEDIES: Readonly<Record<string, Remedy>> = {
  CredentialsProviderError: {
    code: "object-store-no-credentials",
    what: "no credentials are configured",
    hint: "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or name a profile that exists with profile=…. A host with a role has to reach the role's endpoint.",
  },
  RoleUnreachableError: {
    code: "object-store-no-credentials",
    what: "the source of the role's credentials has stopped supplying them",
    hint: "Check the role's endpoint, its credential_process or its login. Requests resume automatically once it responds.",
    failure: "outage",
  },
  InvalidAccessKeyId: KEY_UNKNOWN,
  SignatureDoesNotMatch: SECRET_WRONG,
  ExpiredToken: EXPIRED,
  ExpiredTokenException: EXPIRED,
  TokenRefreshRequired: EXPIRED,
  InvalidToken: EXPIRED,
  AccessDenied: DENIED,
  AllAccessDisabled: DENIED,
  NoSuchBucket: {
    code: "object-store-bucket-absent",
    what: "the bucket does not exist",
    hint: "Create it, or correct its name in the URL.",
  },
  RequestTimeTooSkewed: {
    code: "object-store-clock",
    what: "this host's clock is too far from the store's",
    hint: "Set the clock: run an NTP client.",
  },
  PermanentRedirect: REGION,
  TemporaryRedirect: REGION,
  Redirect: REGION,
  InvalidObjectState: {
    code: "object-store-archived",
    what: "the object was moved to an archive",
    hint: "Bring it back with `aws s3api restore-object`, and exclude the prefix from lifecycle rules that archive.",
  },
  AuthorizationHeaderMalformed: REGION,
  IllegalLocationConstraintException: REGION,
  SlowDown: THROTTLED,
  ServiceUnavailable: THROTTLED,
  TooManyRequests: THROTTLED,
  RequestLimitExceeded: THROTTLED,
  QuotaExceeded: FULL,
  InsufficientStorage: FULL,
  XMinioStorageFull: FULL,
  XMinioAdminBucketQuotaExceeded: FULL,
  InsufficientCapacity: FULL,
  NotImplemented: UNSUPPORTED,
  BadDigest: CORRUPT,
  InvalidDigest: CORRUPT,
  XAmzContentChecksumMismatch: CORRUPT,
  XAmzContentSHA256Mismatch: CORRUPT,
  CorruptError: CORRUPT,
  NotS3Error: NOT_S3,
  ProxyUnreachableError: PROXY_UNREACHABLE,
  ProxyRefusedError: PROXY_REFUSED,
  TruncatedError: {
    code: "object-store-truncated",
    what: "the reply was cut short",
    hint: "Check what closes connections early, such as a proxy's limit or an unstable network.",
  },
  TimeoutError: TIMEOUT,
  AbortError: TIMEOUT,
  RequestTimeout: TIMEOUT,
  ECONNREFUSED: UNREACHABLE,
  ECONNRESET: UNREACHABLE,
  EPIPE: UNREACHABLE,
  ENOTFOUND: UNREACHABLE,
  EAI_AGAIN: UNREACHABLE,
  EHOSTUNREACH: UNREACHABLE,
  ENETUNREACH: UNREACHABLE,
  ETIMEDOUT: TIMEOUT,
  EPROTO: UNREACHABLE,
  EHOSTDOWN: UNREACHABLE,
  ENETDOWN: UNREACHABLE,
  EADDRNOTAVAIL: UNREACHABLE,
  ECONNABORTED: UNREACHABLE,
  CERT_HAS_EXPIRED: CERTIFICATE,
  DEPTH_ZERO_SELF_SIGNED_CERT: CERTIFICATE,
  ERR_TLS_CERT_ALTNAME_INVALID: CERTIFICATE,
  SELF_SIGNED_CERT_IN_CHAIN: CERTIFICATE,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: CERTIFICATE,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: CERTIFICATE,
  // Node's parser reports these for replies that are not HTTP.
  HPE_INVALID_CONSTANT: NOT_S3,
  HPE_INVALID_VERSION: NOT_S3,
};

/**
 * The remedies for responses without an error name, such as those to a HEAD request or from a gateway in front of the
 * store.
 */
const REMEDIES_BY_STATUS: Readonly<Record<number, Remedy>> = {
  301: REGION,
  302: REGION,
  307: REGION,
  308: REGION,
  403: DENIED,
  408: TIMEOUT,
  429: THROTTLED,
  501: UNSUPPORTED,
  502: UNREACHABLE,
  503: THROTTLED,
  504: TIMEOUT,
  507: FULL,
};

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
  // A redirect names the host that serves the bucket.
  const { Endpoint: host } = (thrown ?? {}) as { Endpoint?: unknown };
  const elsewhere = typeof host === "string" ? `; the store names ${host}` : "";
  const suffix = skew === undefined ? elsewhere : `, by ${(skew / 1000).toFixed(0)} s`;
  const mayNeedIgnoredProxy = ignoredProxy !== undefined && (remedy === UNREACHABLE || remedy === TIMEOUT);
  const hint = mayNeedIgnoredProxy
    ? `${ignoredProxy}.`
    : (remedy?.hint ?? "Run `patina checkpoint doctor` on the store.");
  // Only repeated reads can prove that a stored object is damaged, so the earlier error counts only for a read.
  const failure = remedy?.failure ?? failureBehind(thrown, remedy, verb === "read" ? earlier : undefined);
  return new AppError(
    remedy?.code ?? "object-store",
    `cannot ${verb} ${key || "the objects"} in ${url}: ${what}${suffix}`,
    {
      cause: thrown,
      hint,
      details: {
        object: key,
        store: url,
        bucket,
        ...(skew === undefined ? {} : { skewMs: skew }),
        ...(failure && { failure }),
      },
    },
  );
}

/** Returns the kind of failure in the cases where the error code alone would give the wrong kind. */
function failureBehind(thrown: unknown, remedy: Remedy | undefined, earlierRead: unknown): StoreFailure | undefined {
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
  return isClockError || status === 409 || remedy === CORRUPT;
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

function remedyOf(thrown: unknown): Remedy | undefined {
  const byName = REMEDIES[nameOf(thrown)];
  if (byName !== undefined) return byName;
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
