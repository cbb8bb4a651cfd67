/**
 * Decides whether another party's certificate is acceptable for a stated purpose. `judgeCertificate` makes this
 * decision for every listener and every outgoing connection. It reads no clock and does no I/O, and it is cheap enough
 * to run for each request, so nobody needs to remember a verdict.
 *
 * A certificate is public. The calling code must also have proof that the other party holds its key, from either a TLS
 * handshake or a signature.
 */
import { type KeyObject, X509Certificate } from "node:crypto";
import type { NodeId } from "@patina/base";
import { certificateId, hostId } from "./credential-ids.ts";
import {
  authorityClusterOf,
  clientNameOf,
  clientUri,
  hasSignerUri,
  isSignersAuthority,
  memberNameOf,
  memberUri,
  type Role,
} from "./member-name.ts";

/** The purposes for which a certificate must name a member or a client. */
type OwnerPurpose =
  /** A caller of the API of `cluster`: one of that cluster's clients, or a member of any trusted cluster. */
  | { readonly kind: "caller"; readonly cluster: string }
  /** A worker that publishes its region's apps to a router. */
  | { readonly kind: "publisher" }
  /** An operator who signed a token at `signedMs`. The certificate may have expired since, but its CA may not. */
  | { readonly kind: "operator"; readonly cluster: string; readonly signedMs: number }
  /** An enrolled host that asks for a renewal. The certificate may have expired, but its CA may not. */
  | { readonly kind: "renewal"; readonly cluster: string }
  /** A signer. A host that is enrolling knows only the public keys of the operator's CAs. */
  | { readonly kind: "signer"; readonly cluster: string; readonly authorityKeys: readonly KeyObject[] }
  /** The other end of a gossip connection, whose chain TLS has verified. `node` is the member that was dialled. */
  | { readonly kind: "peer"; readonly cluster: string; readonly role: Role; readonly node: NodeId | undefined };

/**
 * An HTTPS server, whose chain and host name TLS has verified. It may be a load balancer, whose certificate names no
 * member and comes from an outside CA.
 */
interface ServerPurpose {
  readonly kind: "server";
  /** Undefined if any cluster will do. */
  readonly cluster: string | undefined;
  /** The rest of the chain, in which each certificate has signed the one before it. */
  readonly issuers: readonly ParsedCertificate[];
}

type Purpose = OwnerPurpose | ServerPurpose;
export type AuthoritiesOf = (cluster: string) => readonly X509Certificate[];

export interface CertificateTrust {
  /** Returns the CAs that may sign for a cluster. */
  readonly authoritiesOf: AuthoritiesOf;
  readonly isRevoked: (id: string) => boolean;
}

/** The member or API client that a certificate names. */
export interface CertificateOwner {
  readonly name: string;
  readonly cluster: string;
  /** The id by which this credential can be revoked: `host:CLUSTER/NODE` or `certificate:SERIAL`. */
  readonly id: string;
  /** Only a client has a permission. */
  readonly right?: string;
  /** Only a member has a role and a node id. */
  readonly role?: Role;
  readonly node?: NodeId;
}

interface Accepted<Owner> {
  readonly owner: Owner;
  /** Whether one of the CAs in `CertificateTrust` was found to have signed. */
  readonly hasKnownCa: boolean;
  /** When the certificate or that CA expires, whichever is earlier. */
  readonly expiresMs: number;
}

export interface Refusal {
  /** `foreign-member` means that the certificate's cluster or role does not fit the purpose. */
  readonly reason: "foreign-member" | "untrusted" | "revoked" | "wrong-node" | "not-yet-valid" | "expired";
  /** The same reason as text for an error message. */
  readonly refused: string;
}

/**
 * What a certificate says, and which CAs have signed it. These facts are slow to obtain and never change, so caches may
 * hold them. They do not say whether the certificate is acceptable.
 */
export class ParsedCertificate {
  readonly owner: CertificateOwner | undefined;
  /** The cluster of the owner or, in a CA's certificate, of the CA. */
  readonly cluster: string | undefined;
  readonly isSigner: boolean;
  readonly isSignersCa: boolean;
  readonly validFromMs: number;
  readonly expiresMs: number;
  /** OpenSSL's form of a certificate is several times larger than its bytes, so a cache must not keep it alive. */
  readonly #decoded: WeakRef<X509Certificate>;
  readonly #bytes: Buffer;
  readonly #signatures = new WeakMap<X509Certificate, boolean>();

  constructor(certificate: X509Certificate) {
    this.owner = ownerNamedIn(certificate);
    this.cluster = this.owner?.cluster ?? authorityClusterOf(certificate);
    this.isSigner = hasSignerUri(certificate);
    this.isSignersCa = isSignersAuthority(certificate);
    this.validFromMs = Date.parse(certificate.validFrom);
    this.expiresMs = Date.parse(certificate.validTo);
    this.#decoded = new WeakRef(certificate);
    this.#bytes = certificate.raw;
  }

  isIssuedBy(ca: X509Certificate): boolean {
    const known = this.#signatures.get(ca);
    if (known !== undefined) return known;
    const isIssued = this.#decode().checkIssued(ca) && this.isSignedWith(ca.publicKey);
    this.#signatures.set(ca, isIssued);
    return isIssued;
  }

  isSignedWith(key: KeyObject): boolean {
    return this.#decode().verify(key);
  }

  #decode(): X509Certificate {
    return this.#decoded.deref() ?? new X509Certificate(this.#bytes);
  }
}

/** Checks, in this order, whom the certificate names, who signed it, whether it was revoked, and its dates. */
export function judgeCertificate(
  leaf: ParsedCertificate,
  purpose: OwnerPurpose,
  trust: CertificateTrust,
  nowMs: number,
): Accepted<CertificateOwner> | Refusal;
export function judgeCertificate(
  leaf: ParsedCertificate,
  purpose: Purpose,
  trust: CertificateTrust,
  nowMs: number,
): Accepted<CertificateOwner | undefined> | Refusal;
export function judgeCertificate(
  leaf: ParsedCertificate,
  purpose: Purpose,
  trust: CertificateTrust,
  nowMs: number,
): Accepted<CertificateOwner | undefined> | Refusal {
  const { owner } = leaf;
  const ca = issuingCa(leaf, purpose, trust, nowMs);
  const wrongName = nameProblem(leaf, ca, purpose);
  if (wrongName !== undefined) return { reason: "foreign-member", refused: wrongName };
  const wrongIssuer = issuerProblem(leaf, ca, purpose);
  if (wrongIssuer !== undefined) return { reason: "untrusted", refused: wrongIssuer };
  if (owner !== undefined && trust.isRevoked(owner.id))
    return { reason: "revoked", refused: `its ${owner.node === undefined ? "certificate" : "host"} was revoked` };
  if (purpose.kind === "peer" && purpose.node !== undefined && purpose.node !== owner?.node)
    return { reason: "wrong-node", refused: "its certificate belongs to another member" };
  const expiresMs = Math.min(leaf.expiresMs, ca?.expiresMs ?? Infinity);
  return dateRefusal(leaf, ca, purpose, nowMs) ?? { owner, hasKnownCa: ca !== undefined, expiresMs };
}

/** Finds the trusted CA that signed. If that CA was reissued with the same key, a valid copy is preferred. */
function issuingCa(
  leaf: ParsedCertificate,
  purpose: Purpose,
  { authoritiesOf }: CertificateTrust,
  nowMs: number,
): ParsedCertificate | undefined {
  const authorities = authoritiesOf(leaf.cluster ?? "");
  let found: ParsedCertificate | undefined;
  for (const link of purpose.kind === "server" ? [leaf, ...purpose.issuers] : [leaf]) {
    for (const authority of authorities) {
      if (!link.isIssuedBy(authority)) continue;
      found = parsedCa(authority);
      if (found.validFromMs <= nowMs && nowMs < found.expiresMs) break;
    }
    if (found !== undefined) break;
  }
  return found;
}

function nameProblem(leaf: ParsedCertificate, ca: ParsedCertificate | undefined, purpose: Purpose): string | undefined {
  if (purpose.kind === "server") {
    if (leaf.owner?.right !== undefined) return "its certificate belongs to a client";
    // The CAs count too, because whoever has the key of one cluster's CA can write any name into a certificate.
    const named = [leaf, ca, ...purpose.issuers].flatMap((link) => link?.cluster ?? []);
    const other = named.find((cluster) => cluster !== purpose.cluster);
    if (purpose.cluster === undefined || other === undefined) return undefined;
    return `its certificate is from ${other}, so it gets no credential for ${purpose.cluster}`;
  }
  if (leaf.owner === undefined) return "its certificate names neither a member nor a client";
  const { name, cluster, role, right } = leaf.owner;
  if (purpose.kind === "publisher")
    return role === "regional" ? undefined : "its certificate does not belong to a member of a region";
  const isOfCluster = cluster === purpose.cluster;
  switch (purpose.kind) {
    case "caller":
      if (isOfCluster || role !== undefined) return undefined;
      return `its certificate is for ${cluster}, and this agent belongs to ${purpose.cluster}`;
    case "operator":
      return isOfCluster && right === "operate" ? undefined : `${name} is not an operator of ${purpose.cluster}`;
    case "renewal":
      return isOfCluster && role === "regional" ? undefined : `${name} is not a worker of ${purpose.cluster}`;
    case "signer":
      return isOfCluster && leaf.isSigner ? undefined : `it is not a signer of ${purpose.cluster}`;
    case "peer":
      return isOfCluster && role === purpose.role ? undefined : `${name} is not a member of ${purpose.cluster}`;
  }
}

function issuerProblem(
  leaf: ParsedCertificate,
  ca: ParsedCertificate | undefined,
  purpose: Purpose,
): string | undefined {
  if (purpose.kind === "signer")
    return purpose.authorityKeys.some((key) => leaf.isSignedWith(key))
      ? undefined
      : "its certificate is from another CA";
  if (ca === undefined)
    return isChainVerified(purpose) ? undefined : `its certificate is not signed by a known CA of ${leaf.cluster}`;
  // Signers store this CA's key, and a compromised signer must not be able to pose as an operator or a router.
  if (ca.isSignersCa && leaf.owner?.role !== "regional")
    return "its certificate is signed by the signers' CA, which is valid only for workers";
  // A host with a join bundle could otherwise fetch the new keys of a rotation that was meant to lock it out.
  if (purpose.kind === "renewal" && !ca.isSignersCa) return "its certificate is not signed by the signers' CA";
  return undefined;
}

function dateRefusal(
  leaf: ParsedCertificate,
  knownCa: ParsedCertificate | undefined,
  purpose: Purpose,
  nowMs: number,
): Refusal | undefined {
  const ca = isChainVerified(purpose) ? undefined : knownCa;
  const usedMs = purpose.kind === "operator" ? purpose.signedMs : nowMs;
  if (usedMs < Math.max(leaf.validFromMs, ca?.validFromMs ?? -Infinity))
    return { reason: "not-yet-valid", refused: "its certificate is not valid yet: is a clock wrong?" };
  // These comparisons are false for an unreadable date, which therefore counts as expired.
  const isLeafCurrent = purpose.kind === "renewal" || usedMs < leaf.expiresMs;
  const isCaCurrent = ca === undefined || Math.max(usedMs, nowMs) < ca.expiresMs;
  if (!isLeafCurrent) return { reason: "expired", refused: "its certificate has expired" };
  return isCaCurrent ? undefined : { reason: "expired", refused: "the CA of its certificate has expired" };
}

/** Whether TLS has checked the CAs' signatures and dates. Only such a chain may have intermediate or public CAs. */
function isChainVerified({ kind }: Purpose): boolean {
  return kind === "peer" || kind === "server";
}

const parsedCas = new WeakMap<X509Certificate, ParsedCertificate>();

function parsedCa(authority: X509Certificate): ParsedCertificate {
  const known = parsedCas.get(authority);
  if (known !== undefined) return known;
  const parsed = new ParsedCertificate(authority);
  parsedCas.set(authority, parsed);
  return parsed;
}

function ownerNamedIn(certificate: X509Certificate): CertificateOwner | undefined {
  const member = memberNameOf(certificate);
  if (member !== undefined) return { ...member, name: memberUri(member), id: hostId(member.cluster, member.node) };
  const client = clientNameOf(certificate);
  return client && { ...client, name: clientUri(client), id: certificateId(certificate.serialNumber) };
}
