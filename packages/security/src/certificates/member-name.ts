/**
 * Builds and parses the identity in a Patina certificate, which is one URI among its subject alternative names:
 *
 *   patina://<cluster>/<role>/<node id>             a member of the cluster
 *   patina://<cluster>/client/<permission>/<name>   a client of the HTTP API
 *   patina://<cluster>                              the cluster's certificate authority (CA)
 *   patina://<cluster>/signers                      the signers' CA, which is valid only for regional members
 *
 * A signer is a worker that issues certificates to enrolling hosts. Its own certificate has a second URI,
 * `patina-signer://<cluster>`, which earlier releases ignore.
 *
 * The URIs leave out the cluster's generation, because each restore starts a new generation and must not have to wait
 * for new certificates. Instead, the generation is checked when a stream opens, and is part of every datagram's key.
 */
import type { X509Certificate } from "node:crypto";
import { isNodeId, type NodeId } from "@patina/base";

export type Role = "regional" | "global";

export interface MemberName {
  readonly cluster: string;
  readonly role: Role;
  readonly node: NodeId;
}

export function memberUri({ cluster, role, node }: MemberName): string {
  return `patina://${cluster}/${role}/${node}`;
}

/** The maximum length of a DNS label. */
const LABEL_CHARS_MAX = 63;

/**
 * The host name that all members of a cluster have in their certificates, so that a TLS client can switch between
 * agents. It is a single DNS label, so it works with a search domain and as the name of a Kubernetes Service.
 */
export function sharedNameOf(cluster: string): string {
  return `patina-${cluster}`.slice(0, LABEL_CHARS_MAX).replace(/-+$/, "");
}

export function authorityUri(cluster: string): string {
  return `patina://${cluster}`;
}

export function signersAuthorityUri(cluster: string): string {
  return `patina://${cluster}/signers`;
}

export function signerUri(cluster: string): string {
  return `patina-signer://${cluster}`;
}

/** Undefined unless the certificate names exactly one member. */
export function memberNameOf(certificate: X509Certificate): MemberName | undefined {
  const [, cluster, role, node] = /^patina:\/\/([^/]+)\/([^/]+)\/([^/]+)$/.exec(patinaUriOf(certificate) ?? "") ?? [];
  if (cluster === undefined || node === undefined || !isNodeId(node)) return undefined;
  return role === "regional" || role === "global" ? { cluster, role, node } : undefined;
}

/** The identity of an API client that has its own certificate. */
export interface ClientName {
  readonly cluster: string;
  /** The client's permission at the cluster's agents, such as `read`. */
  readonly right: string;
  readonly name: string;
}

export function clientUri({ cluster, right, name }: ClientName): string {
  return `patina://${cluster}/client/${right}/${name}`;
}

/** Undefined unless the certificate names exactly one client. */
export function clientNameOf(certificate: X509Certificate): ClientName | undefined {
  const match = /^patina:\/\/([^/]+)\/client\/([a-z]+)\/([^/]+)$/.exec(patinaUriOf(certificate) ?? "");
  const [, cluster, right, name] = match ?? [];
  return cluster === undefined || right === undefined || name === undefined ? undefined : { cluster, right, name };
}

/** The cluster that a CA belongs to, or undefined if the certificate is not a Patina CA. */
export function authorityClusterOf(certificate: X509Certificate): string | undefined {
  return certificate.ca ? /^patina:\/\/([^/]+)(\/signers)?$/.exec(patinaUriOf(certificate) ?? "")?.[1] : undefined;
}

/** True for the signers' CA, and false for the CA whose key only the operator has. */
export function isSignersAuthority(certificate: X509Certificate): boolean {
  const cluster = authorityClusterOf(certificate);
  return cluster !== undefined && patinaUriOf(certificate) === signersAuthorityUri(cluster);
}

/** Whether the certificate claims that its member is a signer. Trust that only if the operator's CA has signed it. */
export function hasSignerUri(certificate: X509Certificate): boolean {
  const cluster = memberNameOf(certificate)?.cluster;
  return cluster !== undefined && namesOf(certificate).includes(`URI:${signerUri(cluster)}`);
}

/** The names and addresses for which HTTPS clients accept the certificate. */
export function hostNamesOf(certificate: X509Certificate): readonly string[] {
  return namesOf(certificate).flatMap((name) => /^(?:DNS|IP Address):(.+)$/.exec(name)?.[1] ?? []);
}

/** The certificate's `patina://` URI. Undefined unless it has exactly one. */
function patinaUriOf(certificate: X509Certificate): string | undefined {
  const names = namesOf(certificate);
  // Node quotes a name that contains a comma, and splitting would turn it into two. Patina's own names have no commas.
  if (names.some((name) => name.includes('"'))) return undefined;
  const uris = names.filter((name) => name.startsWith("URI:patina://"));
  return uris.length === 1 ? uris[0]?.slice("URI:".length) : undefined;
}

/** Lists the subject alternative names. Node throws if they cannot be decoded. */
function namesOf(certificate: X509Certificate): string[] {
  try {
    return certificate.subjectAltName?.split(", ") ?? [];
  } catch {
    return [];
  }
}
