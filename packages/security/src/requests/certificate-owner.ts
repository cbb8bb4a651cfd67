/**
 * Verifies the certificate of an API caller, and says whom it belongs to. The certificate may come from a TLS
 * handshake, or accompany a signature. It names its owner's cluster, and must be signed directly by one of that
 * cluster's trusted certificate authorities (CAs).
 */
import { type X509Certificate } from "node:crypto";
import { must, type NodeId } from "@patina/base";
import { clientNameOf, clientUri, isSignersAuthority, memberNameOf, memberUri } from "../certificates/member-name.js";
import { certificateId, hostId } from "./credential-ids.js";
import { validityProblemOf } from "./signed-request.js";

/** The owner of a verified certificate: either a cluster member or an API client. */
export interface CertificateOwner {
  readonly name: string;
  /** A client's permission. Undefined for a member. */
  readonly right: string | undefined;
  readonly cluster: string;
  /** A member's node id. Undefined for a client. */
  readonly node: NodeId | undefined;
  /** The id by which this credential can be revoked: `host:CLUSTER/NODE` or `certificate:SERIAL`. */
  readonly id: string;
  /** The fingerprint of the certificate authority (CA) that signed the certificate. */
  readonly authority: string;
  /** When the certificate becomes valid, in Unix milliseconds. */
  readonly validFromMs: number;
  /** When the certificate or its CA expires, whichever is earlier. */
  readonly expiresMs: number;
}

export type AuthoritiesOf = (cluster: string) => readonly X509Certificate[];

/** Returns the certificate's owner if it is valid and signed by a trusted CA, or else the reason for rejecting it. */
export function verifyCertificate(
  leaf: X509Certificate,
  authoritiesOf: AuthoritiesOf,
  nowMs: number,
): CertificateOwner | { readonly refused: string } {
  const member = memberNameOf(leaf);
  const client = clientNameOf(leaf);
  const cluster = member?.cluster ?? client?.cluster;
  if (cluster === undefined) return { refused: "its certificate names neither a member nor a client" };
  const issuer = authoritiesOf(cluster).find((each) => leaf.checkIssued(each) && leaf.verify(each.publicKey));
  if (issuer === undefined) return { refused: `its certificate is not signed by a known CA of ${cluster}` };
  // Signers are workers that issue certificates to new hosts, from a second CA whose key they store. A compromised
  // signer must not be able to make itself an operator, so that CA is valid only for workers' certificates.
  if (isSignersAuthority(issuer) && member?.role !== "regional")
    return { refused: "its certificate is signed by the signers' CA, which is valid only for workers" };
  const [problem] = [leaf, issuer].flatMap((each) => validityProblemOf(each, nowMs) ?? []);
  if (problem !== undefined) return { refused: problem };
  const expiresMs = Math.min(Date.parse(leaf.validTo), Date.parse(issuer.validTo));
  const commonFields = {
    cluster,
    authority: issuer.fingerprint256,
    validFromMs: Date.parse(leaf.validFrom),
    expiresMs,
  };
  if (member !== undefined)
    return {
      ...commonFields,
      name: memberUri(member),
      right: undefined,
      node: member.node,
      id: hostId(cluster, member.node),
    };
  const { right, name } = must(client, "a client's name");
  return {
    ...commonFields,
    name: clientUri({ cluster, right, name }),
    right,
    node: undefined,
    id: certificateId(leaf.serialNumber),
  };
}
