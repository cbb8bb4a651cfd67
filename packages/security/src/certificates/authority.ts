/**
 * Creates a cluster's certificate authority (CA), and issues P-256 certificates for its members and API clients. The
 * operator holds the main CA. A cluster can have a second CA for its signers, the workers that issue certificates to
 * enrolling hosts. No other agent issues certificates, so the X.509 library is loaded only on first use.
 */
import { createPrivateKey, KeyObject, webcrypto, type X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { AppError, messageOf } from "@patina/base";
import type * as X509 from "@peculiar/x509";
import {
  authorityClusterOf,
  authorityUri,
  type ClientName,
  clientUri,
  type MemberName,
  memberUri,
  sharedNameOf,
  signerUri,
  signersAuthorityUri,
} from "./member-name.ts";
import { parseCertificate } from "./parse-certificate.ts";

/** A certificate and its private key, as PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

export interface Validity {
  /** Both times are in Unix milliseconds. */
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface Authority extends KeyPair {
  readonly cluster: string;
}

const CURVE = { name: "ECDSA", namedCurve: "P-256" } as const;
const SIGNATURE = { ...CURVE, hash: "SHA-256" } as const;

/** Creates a self-signed CA. `serial` must be 32 hex digits that no other certificate uses. */
export async function createAuthority(
  cluster: string,
  validity: Validity,
  serial: string,
  holder: "operator" | "signers" = "operator",
): Promise<Authority> {
  const x509 = await library();
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
  const name = `CN=patina ${cluster} ${holder === "signers" ? "signers" : "authority"} ${serial.slice(0, 8)}`;
  const uri = holder === "signers" ? signersAuthorityUri(cluster) : authorityUri(cluster);
  const { KeyUsageFlags } = x509;
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: positiveSerial(serial),
    subject: name,
    issuer: name,
    ...datesOf(validity),
    signingAlgorithm: SIGNATURE,
    publicKey: keys.publicKey,
    signingKey: keys.privateKey,
    extensions: [
      // The arguments mean: this is a CA, it allows no intermediate CAs, and the extension is critical.
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      new x509.SubjectAlternativeNameExtension([{ type: "url", value: uri }]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cluster, certificate: pemOf(certificate), key: exportKey(keys.privateKey) };
}

/**
 * Opens the signers' CA, whose certificate and key share one file so that they are replaced together. Throws like
 * `openAuthority`.
 */
export function openAuthorityFile(pem: string, source: string): Authority {
  const keyAt = pem.indexOf("-----BEGIN PRIVATE KEY-----");
  return openAuthority({ certificate: pem.slice(0, keyAt), key: pem.slice(keyAt) }, source);
}

/** Validates a CA. Throws `config-invalid` if the certificate is not a cluster's CA, or the key does not match it. */
export function openAuthority({ certificate, key }: KeyPair, source: string): Authority {
  const hint = "Use a directory that was created by `patina tls ca`.";
  let parsed: X509Certificate;
  try {
    parsed = parseCertificate(certificate);
    if (!parsed.checkPrivateKey(createPrivateKey(key))) throw new Error("the key does not match the certificate");
  } catch (cause) {
    throw new AppError("config-invalid", `${source} is not a CA: ${messageOf(cause)}`, { cause, hint });
  }
  const cluster = authorityClusterOf(parsed);
  if (cluster === undefined) {
    throw new AppError("config-invalid", `${source} is not the CA of a Patina cluster`, { hint });
  }
  return { cluster, certificate, key };
}

interface NamedMember extends Omit<MemberName, "cluster"> {
  readonly hosts?: readonly string[];
  /** Marks the member as a signer, to which enrolling hosts may send their join tokens. */
  readonly isSigner?: boolean | undefined;
}

/**
 * Issues a member's key and certificate, which is valid for both ends of a stream. HTTPS clients accept it for the
 * names and addresses in `hosts`, and for the cluster's shared host name.
 */
export async function issueCertificate(
  authority: Authority,
  member: NamedMember,
  validity: Validity,
  serial: string,
): Promise<KeyPair> {
  return generateKeyAndIssue(authority, subjectOf(authority, member), validity, serial);
}

/** Like `issueCertificate`, for a member that has made its own key. Returns the certificate as PEM. */
export async function certifyKey(
  authority: Authority,
  member: NamedMember & { readonly publicKey: KeyObject },
  validity: Validity,
  serial: string,
): Promise<string> {
  const der = member.publicKey.export({ format: "der", type: "spki" });
  const publicKey = await webcrypto.subtle.importKey("spki", der, CURVE, true, ["verify"]);
  return issue(authority, subjectOf(authority, member), publicKey, validity, serial);
}

/** A member's private key, as PEM. */
export async function createMemberKey(): Promise<string> {
  return exportKey((await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"])).privateKey);
}

function subjectOf({ cluster }: Authority, { role, node, hosts = [], isSigner }: NamedMember): Subject {
  const uris = [memberUri({ cluster, role, node }), ...(isSigner === true ? [signerUri(cluster)] : [])];
  const shared = sharedNameOf(cluster);
  // Every member's certificate also has one host name that the whole cluster shares. It must come last, because hosts
  // contact a signer under the first name in its certificate.
  return { uris, hosts: [...hosts.filter((host) => host !== shared), shared], label: node.slice(0, 8), isServer: true };
}

/** Issues a certificate for a client of the HTTP API. It is not accepted on replication streams. */
export async function issueClientCertificate(
  authority: Authority,
  client: Omit<ClientName, "cluster">,
  validity: Validity,
  serial: string,
): Promise<KeyPair> {
  const uri = clientUri({ cluster: authority.cluster, ...client });
  const subject = { uris: [uri], hosts: [], label: client.name, isServer: false };
  return generateKeyAndIssue(authority, subject, validity, serial);
}

interface Subject {
  readonly uris: readonly string[];
  readonly hosts: readonly string[];
  /** The last part of the certificate's common name. */
  readonly label: string;
  /** Whether the certificate is valid for TLS servers as well as for clients. */
  readonly isServer: boolean;
}

async function generateKeyAndIssue(
  authority: Authority,
  subject: Subject,
  validity: Validity,
  serial: string,
): Promise<KeyPair> {
  const { publicKey, privateKey } = await webcrypto.subtle.generateKey(CURVE, true, ["sign", "verify"]);
  return { certificate: await issue(authority, subject, publicKey, validity, serial), key: exportKey(privateKey) };
}

async function issue(
  authority: Authority,
  { uris, hosts, label, isServer }: Subject,
  publicKey: webcrypto.CryptoKey,
  validity: Validity,
  serial: string,
): Promise<string> {
  const x509 = await library();
  const issuer = new x509.X509Certificate(authority.certificate);
  const der = createPrivateKey(authority.key).export({ format: "der", type: "pkcs8" });
  const signingKey = await webcrypto.subtle.importKey("pkcs8", der, CURVE, false, ["sign"]);
  const { cluster } = authority;
  const extensions: X509.Extension[] = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([
      ...(isServer ? [x509.ExtendedKeyUsage.serverAuth] : []),
      x509.ExtendedKeyUsage.clientAuth,
    ]),
    new x509.SubjectAlternativeNameExtension([
      ...uris.map((value) => ({ type: "url" as const, value })),
      ...hosts.map((value) => ({ type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const), value })),
    ]),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
    await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
  ];
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: positiveSerial(serial),
    subject: `CN=patina ${cluster} ${label}`,
    issuer: issuer.subject,
    ...datesOf(validity),
    signingAlgorithm: SIGNATURE,
    publicKey,
    signingKey,
    extensions,
  });
  return pemOf(certificate);
}

/** The library registers its parts with decorators, which need `reflect-metadata` to be loaded first. */
async function library(): Promise<typeof X509> {
  await import("reflect-metadata");
  return import("@peculiar/x509");
}

/** Replaces the first hex digit to clear the top bit, because a serial number must be positive. */
function positiveSerial(hex: string): string {
  return `4${hex.slice(1)}`;
}

function datesOf({ fromMs, untilMs }: Validity): { notBefore: Date; notAfter: Date } {
  return { notBefore: new Date(fromMs), notAfter: new Date(untilMs) };
}

function pemOf(certificate: { toString(format: "pem"): string }): string {
  return `${certificate.toString("pem")}\n`;
}

function exportKey(key: webcrypto.CryptoKey): string {
  return KeyObject.from(key).export({ format: "pem", type: "pkcs8" }).toString();
}
