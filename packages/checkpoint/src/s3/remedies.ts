/**
 * The table of known S3 failures. A remedy gives Patina's error code, says what went wrong, and tells the operator what
 * to do. `s3-error.ts` looks a failure up by its name, such as `NoSuchBucket`, and otherwise by its HTTP status.
 */
import type { ErrorCode } from "@patina/base";
import type { StoreFailure } from "../store-failure.ts";

export interface Remedy {
  readonly code: ErrorCode;
  readonly what: string;
  readonly hint: string;
  /** The kind of failure. It is set only where it differs from the kind that `code` implies. */
  readonly failure?: StoreFailure;
}

export const DENIED: Remedy = {
  code: "object-store-access-denied",
  what: "these credentials lack a permission",
  hint: "Allow them to get, put and list objects under the prefix. They need to delete objects only if they prune checkpoints. An older policy may not cover by-cluster/, so compare it with the one that `patina checkpoint policy URL` prints. If this is another cluster's store, use that cluster's credentials instead.",
};

export const LOCKED: Remedy = {
  code: "object-store-access-denied",
  what: "a lock rule of the bucket protects the object",
  hint: "Try again when the object's lock has expired, or shorten the bucket's lock rule.",
};

export const KEY_UNKNOWN: Remedy = {
  code: "object-store-key-unknown",
  what: "the store does not know this access key id",
  hint: "Correct AWS_ACCESS_KEY_ID or the profile; create a new key if this one was deleted.",
};

export const SECRET_WRONG: Remedy = {
  code: "object-store-secret-wrong",
  what: "the secret does not belong to the access key id",
  hint: "Correct AWS_SECRET_ACCESS_KEY or the profile; a proxy that rewrites requests breaks signatures, too.",
};

export const EXPIRED: Remedy = {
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

export const TIMEOUT: Remedy = {
  code: "object-store-timeout",
  what: "the store did not answer in time",
  hint: "Check the store, the network and HTTPS_PROXY. Patina never reads an object that was written in part.",
};

export const UNREACHABLE: Remedy = {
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

export const NOT_S3: Remedy = {
  code: "object-store-not-s3",
  what: "the server at this endpoint is not an S3 server",
  hint: "Correct the endpoint, or remove the proxy or login page in front of it.",
};

export const CONSOLE_PORT: Remedy = {
  code: "object-store",
  what: "the endpoint is MinIO's web console instead of its S3 API",
  hint: "Put the port of MinIO's API into endpoint=. By default, it is 9000.",
};

export const CORRUPT: Remedy = {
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
  hint: "Use a store that does, or add create_only=0 to its URL, and run one restore at a time.",
};

/** The remedies by error name, which comes from the S3 server, the SDK, Node or `request-errors.ts`. */
export const REMEDIES: Readonly<Record<string, Remedy>> = {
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
  ObjectLockedByBucketPolicy: LOCKED, // From R2, with status 403 or 409.
  NoSuchBucket: {
    code: "object-store-bucket-absent",
    what: "the bucket does not exist",
    hint: "Create it, or correct its name in the URL.",
  },
  // The store handles a missing object itself. What remains is a request for the bucket that the server has taken for
  // one for an object, because the bucket's name arrived twice.
  NoSuchKey: {
    code: "object-store",
    what: "the endpoint seems to include a bucket's name",
    hint: "Remove the bucket from the path or host name in endpoint=. It belongs only after s3://.",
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
export const REMEDIES_BY_STATUS: Readonly<Record<number, Remedy>> = {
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
