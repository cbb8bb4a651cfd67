/**
 * Decides when to warn that a token, a join token or a client certificate is about to expire, and writes the warning.
 * Agents and `patina status` both use these functions, so that they apply the same rules.
 */

const DAY_MS = 86_400_000;
/**
 * A warning begins this long before the expiry, but no earlier than the last third of the credential's lifetime. It
 * continues for equally long after the expiry.
 */
export const WARN_BEFORE_MS = 30 * DAY_MS;
/**
 * A credential that lasts a day or less is meant to expire, and causes no warning. The extra hour allows for
 * certificates, which are backdated.
 */
const BRIEF_MS = DAY_MS + 3_600_000;
/** The most credentials that a warning names. The others are only counted. */
const NAMED_MAX = 5;

/** The time from a credential's creation or last extension until its expiry, in Unix milliseconds. */
export interface ValidityPeriod {
  readonly fromMs: number;
  readonly endMs: number;
}

export interface ExpiringCredential extends ValidityPeriod {
  readonly kind: "token" | "join token" | "certificate";
  /** A token's id, or the URI in a certificate. */
  readonly id: string;
  /** A token's name, which says who uses it. */
  readonly name?: string;
}

/** How long before its expiry a credential starts to cause a warning, or 0 if it never does. */
function warningMs({ fromMs, endMs }: ValidityPeriod): number {
  return endMs - fromMs <= BRIEF_MS ? 0 : Math.min(WARN_BEFORE_MS, (endMs - fromMs) / 3);
}

export function isNearExpiry(span: ValidityPeriod, nowMs: number): boolean {
  return Math.abs(span.endMs - nowMs) < warningMs(span);
}

/**
 * Whether a request at `atMs` shows that a credential is still in use. Requests count during the warning period and for
 * equally long before it, so that even a monthly job is noticed in time.
 */
export function countsAsUse(span: ValidityPeriod, atMs: number): boolean {
  return atMs < span.endMs && span.endMs - atMs < 2 * warningMs(span);
}

/** Joins the warnings about these credentials, earliest expiry first. Returns undefined for an empty list. */
export function expiryWarningsText(
  credentials: readonly ExpiringCredential[],
  cluster: string,
  nowMs: number,
): string | undefined {
  if (credentials.length === 0) return undefined;
  const named = credentials.toSorted((a, b) => a.endMs - b.endMs || a.id.localeCompare(b.id)).slice(0, NAMED_MAX);
  const more = credentials.length > NAMED_MAX ? [`${credentials.length - NAMED_MAX} more expire soon`] : [];
  return [...named.map((credential) => expiryWarningText(credential, cluster, nowMs)), ...more].join("; ");
}

export function expiryWarningText(
  { kind, id, name = "", endMs }: ExpiringCredential,
  cluster: string,
  nowMs: number,
): string {
  const expiryText = `${endMs <= nowMs ? "expired" : "expires"} at ${new Date(endMs).toISOString()}`;
  if (kind === "certificate")
    return `the certificate ${id} ${expiryText}: issue a new one, as \`patina tls client --help\` shows`;
  const where = cluster === "global" ? "--global" : `--region ${cluster}`;
  const user = name === "" ? "" : ` of ${JSON.stringify(name)}`;
  return `the ${kind} ${id}${user} ${expiryText}: run \`patina token extend ${id} ${where}\`, or revoke it`;
}
