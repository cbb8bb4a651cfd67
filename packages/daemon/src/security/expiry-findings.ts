/**
 * Words the findings that `patina status` shows before an agent's certificate or its cluster's certificate authority
 * (CA) expires. Each function returns undefined while there is nothing to report. An _enrolled_ host renews its
 * certificate automatically at a _signer_, a worker that issues certificates; other hosts need an operator.
 */
import { clusterFlag } from "@patina/health";
import type { Credentials } from "@patina/security";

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

/**
 * The text of the finding `expiring-certificate`, if this agent's certificate or a CA is about to expire. The
 * threshold is lower for certificates that last only days, because they are renewed closer to their expiry.
 */
export function urgentExpiryText(credentials: Credentials, cluster: string, wallMs: number): string | undefined {
  const { validFromMs, expiresMs, authorityExpiresMs, isEnrolled } = credentials;
  const expiryText = (atMs: number): string =>
    `${atMs < wallMs ? "expired" : "expires"} at ${new Date(atMs).toISOString()}`;
  if (authorityExpiresMs - wallMs < URGENT_MS)
    return `a CA of this cluster ${expiryText(authorityExpiresMs)}: replace it with \`patina fleet rotate ${clusterFlag(cluster)}\``;
  const lifetimeMs = expiresMs - validFromMs;
  const urgentWithinMs = Math.min(URGENT_MS, lifetimeMs * URGENT_SHARE);
  if (expiresMs - wallMs >= urgentWithinMs) return undefined;
  const remedy = isEnrolled
    ? "it renews itself once a signer is reachable and accepts this host"
    : "renew it with `patina fleet renew`";
  return `this agent's certificate ${expiryText(expiresMs)}: ${remedy}`;
}

/**
 * The text of the finding `expiring-authority`, if a CA expires within 90 days. In the last two weeks,
 * `urgentExpiryText` reports it instead.
 */
export function earlyCaExpiryText(credentials: Credentials, cluster: string, wallMs: number): string | undefined {
  const { authorityExpiresMs } = credentials;
  const leftMs = authorityExpiresMs - wallMs;
  if (leftMs < URGENT_MS || leftMs >= WARN_OF_AUTHORITY_MS) return undefined;
  return `a CA of this cluster expires at ${new Date(authorityExpiresMs).toISOString()}, with all its certificates: replace it with \`patina fleet rotate ${clusterFlag(cluster)}\``;
}
