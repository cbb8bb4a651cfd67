/**
 * The failures of an S3 request that Patina detects itself, because the AWS SDK misses or misreports them. Each error's
 * `name` selects the message and the hint for the operator in `remedies.ts`.
 */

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
