/**
 * Describes the sender of an API request whose certificate has been verified. To an agent of `iad`, another agent of
 * `iad` is a _member_, an agent of another cluster is a _guest_, and a person or program is a _client_.
 *
 * The description is cached, and the certificate may expire or be revoked meanwhile. It therefore includes `whyEnded`,
 * a cheap check for each request, which returns why the certificate is no longer valid, or undefined if it still is.
 * For a client, each check also records that the certificate is in use.
 */
import type { CertificateOwner } from "@patina/security";
import { type Caller, isLevel } from "../rights.js";
import type { IdentifierOptions } from "./credential-rules.js";

export function certificateCaller(owner: CertificateOwner, rules: IdentifierOptions): Caller {
  const { name, right: permission = "", cluster, node, id, authority: caFingerprint, validFromMs, expiresMs } = owner;
  const isClient = node === undefined; // Only an agent's certificate names a node.
  const usageRecord = { kind: "certificate", id, name, fromMs: validFromMs, endMs: expiresMs } as const;

  const recordUseAndRecheck = (): string | undefined => {
    if (isClient) rules.onUsed?.(usageRecord);
    if (rules.isRevoked(id)) return `its ${isClient ? "certificate" : "host"} was revoked`;
    if (rules.wallMs() >= expiresMs) return "its certificate has expired";
    const isTrusted = rules.authoritiesOf(cluster).some(({ fingerprint256 }) => fingerprint256 === caFingerprint);
    return isTrusted ? undefined : `its certificate is not signed by any known CA of ${cluster}`;
  };

  const isOwnCluster = cluster === rules.cluster;
  return {
    name,
    level: isLevel(permission) ? permission : undefined,
    isMember: !isClient && isOwnCluster,
    isGuest: !isClient && !isOwnCluster,
    cluster,
    node,
    ids: [id],
    whyEnded: recordUseAndRecheck,
  };
}
