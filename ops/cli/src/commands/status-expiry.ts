/**
 * Detects certificate expiry for `patina status`. Agents report most expiring credentials themselves. This file covers
 * the two cases that the command has to notice: an agent whose certificate has already expired, and the user's own
 * client certificate.
 */
import { X509Certificate } from "node:crypto";
import { expiryWarningText, isNearExpiry } from "@patina/api";
import { messageOf } from "@patina/base";
import { certificateFor, type Fleet } from "@patina/operator";
import { clientNameOf, clientUri, expiryOf } from "@patina/security";
import { systemNow } from "@patina/system";

/** Whether a request failed because of an expired certificate, judging by OpenSSL's error text. */
export function isExpired(thrown: unknown): boolean {
  return messageOf(thrown).includes("certificate has expired");
}

/**
 * Returns a warning if the user's certificate has expired or will soon. An agent that has seen the certificate in use
 * gives the same warning, so nothing is returned if it is among the agents' `reportedTexts`.
 */
export function ownCertificateWarning(
  fleet: Fleet,
  cluster: string,
  reportedTexts: readonly string[],
): string | undefined {
  const pair = certificateFor(fleet, cluster, process.env);
  const leaf = pair && parsed(pair.certificate);
  const client = leaf && clientNameOf(leaf);
  if (leaf === undefined || client === undefined) return undefined;
  const lifetime = {
    kind: "certificate",
    id: clientUri(client),
    fromMs: Date.parse(leaf.validFrom),
    endMs: expiryOf(leaf),
  } as const;
  const { wallMs } = systemNow();
  const text = expiryWarningText(lifetime, cluster, wallMs);
  const isDue = isNearExpiry(lifetime, wallMs) || wallMs >= lifetime.endMs;
  return isDue && !reportedTexts.some((it) => it.includes(text)) ? text : undefined;
}

function parsed(certificate: string): X509Certificate | undefined {
  try {
    return new X509Certificate(certificate);
  } catch {
    return undefined; // A damaged certificate makes every request fail, and those failures are reported.
  }
}
