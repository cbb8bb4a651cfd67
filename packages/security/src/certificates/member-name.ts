/**
 * The member that a certificate belongs to: one URI in its subject alternative names.
 *
 *   patina://<cluster>/<role>/<node id>   a member           patina://<cluster>   the cluster's authority
 *   patina://<cluster>/client/<right>/<name>   a person or program that may call the HTTP API, and is no member
 *   patina://<cluster>/signers   the authority of the cluster's signers, which counts for regional members only
 *
 * A signer's own certificate has a second URI, `patina-signer://<cluster>`, which earlier releases ignore.
 *
 * The URI names the cluster without its generation, because a restore opens a new generation and must not have to wait for new
 * certificates. The generation is compared in the greeting, and is part of every datagram's key.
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

/** The longest label of the DNS. */
const LABEL_CHARS_MAX = 63;

/**
 * The host name that all members of a cluster have in their certificates, so that a client can change agents over TLS. It is one label:
 * a search domain completes it, and a Kubernetes Service can have it.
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

export function signerMark(cluster: string): string {
  return `patina-signer://${cluster}`;
}

/** Undefined unless the certificate names exactly one member. */
export function memberNameOf(certificate: X509Certificate): MemberName | undefined {
  const [, cluster, role, node] = /^patina:\/\/([^/]+)\/([^/]+)\/([^/]+)$/.exec(patinaUriOf(certificate) ?? "") ?? [];
  if (cluster === undefined || node === undefined || !isNodeId(node)) return undefined;
  return role === "regional" || role === "global" ? { cluster, role, node } : undefined;
}

/** A person or program with a certificate of its own. */
export interface ClientName {
  readonly cluster: string;
  /** What it may do at the agents of the cluster. */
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

/** The cluster that an authority belongs to. */
export function authorityClusterOf(certificate: X509Certificate): string | undefined {
  return certificate.ca ? /^patina:\/\/([^/]+)(\/signers)?$/.exec(patinaUriOf(certificate) ?? "")?.[1] : undefined;
}

/** True for the authority whose key the signers have, and false for one that only the operator has. */
export function isSignersAuthority(certificate: X509Certificate): boolean {
  const cluster = authorityClusterOf(certificate);
  return cluster !== undefined && patinaUriOf(certificate) === signersAuthorityUri(cluster);
}

/** True if the certificate says that its member is a signer. That counts only if the operator's authority has signed it. */
export function hasSignerMark(certificate: X509Certificate): boolean {
  const cluster = memberNameOf(certificate)?.cluster;
  return cluster !== undefined && namesOf(certificate).includes(`URI:${signerMark(cluster)}`);
}

/** The names and addresses for which HTTPS clients accept the certificate. */
export function hostNamesOf(certificate: X509Certificate): readonly string[] {
  return namesOf(certificate).flatMap((name) => /^(?:DNS|IP Address):(.+)$/.exec(name)?.[1] ?? []);
}

function patinaUriOf(certificate: X509Certificate): string | undefined {
  const names = namesOf(certificate);
  // Node quotes a name that contains a comma, since it would look like two names. Patina's names contain none.
  if (names.some((name) => name.includes('"'))) return undefined;
  const uris = names.filter((name) => name.startsWith("URI:patina://"));
  return uris.length === 1 ? uris[0]?.slice("URI:".length) : undefined;
}

/** For names that it cannot decode, Node 20 gives null although its types do not say so, and Node 24 throws. */
function namesOf(certificate: X509Certificate): string[] {
  try {
    return certificate.subjectAltName?.split(", ") ?? [];
  } catch {
    return [];
  }
}
