/**
 * Parses and validates a node's TLS credentials: its certificate, its private key, and the certificate authorities
 * (CAs) that it trusts. They come from the files that the `gossip.tls` settings name, and each error says which of
 * these is wrong.
 */
import { createPrivateKey, type KeyObject, type X509Certificate } from "node:crypto";
import { AppError, messageOf } from "@patina/base";
import { isSignersAuthority, type MemberName, memberNameOf } from "./member-name.ts";
import { parseCertificate } from "./parse-certificate.ts";

/**
 * The contents of the three PEM files. `ca` may hold several CAs, such as the old and the new one during a rotation.
 */
export interface CredentialTexts {
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/** Validated credentials. They are plain data, so that they can be passed to another thread. */
export interface Credentials extends CredentialTexts {
  readonly self: MemberName;
  /** The certificate was issued by a signer (a worker that enrols hosts), so the agent renews it automatically. */
  readonly isEnrolled: boolean;
  /** When the certificate becomes valid, in Unix milliseconds. */
  readonly validFromMs: number;
  /** When the certificate expires, in Unix milliseconds. */
  readonly expiresMs: number;
  /** The earliest expiry of any trusted CA. */
  readonly authorityExpiresMs: number;
}

/**
 * OpenSSL's name for P-256. Requests to routers are signed with ES256, so a region could not publish with any other
 * curve.
 */
const CURVE = "prime256v1";

/**
 * Throws `config-invalid` unless the certificate uses P-256, matches the key, names a member, and is signed by a CA in
 * `ca` or by an intermediate CA in its own file. A certificate that has expired or is not valid yet is accepted, and
 * its node runs without peers until it has a valid one.
 */
export function parseCredentials(texts: CredentialTexts): Credentials {
  const authorities = authoritiesIn(texts);
  const [leaf, ...intermediates] = certificatesIn(texts.certificate, "cert");
  if (leaf === undefined) throw invalid("cert", "it holds no certificate");
  if (leaf.publicKey.asymmetricKeyDetails?.namedCurve !== CURVE) {
    throw invalid("cert", "its key does not use the curve P-256, which members need to sign requests");
  }
  if (!leaf.checkPrivateKey(privateKey(texts.key))) throw invalid("key", "it is not the key of the certificate");
  const self = memberNameOf(leaf);
  if (self === undefined) throw invalid("cert", "it does not name a member (patina://<cluster>/<role>/<node id>)");
  const issuer = [...intermediates, ...authorities].find((candidate) => isSignedBy(leaf, candidate));
  if (issuer === undefined) throw invalid("cert", "none of the CAs in gossip.tls.ca has signed it");
  const authorityExpiresMs = Math.min(...authorities.map(expiryOf));
  return {
    ...texts,
    self,
    isEnrolled: isSignersAuthority(issuer),
    validFromMs: Date.parse(leaf.validFrom),
    expiresMs: expiryOf(leaf),
    authorityExpiresMs,
  };
}

/** Why the certificate is not valid at that time, or undefined if it is valid. */
export function validityProblem({ validFromMs, expiresMs }: Credentials, wallMs: number): string | undefined {
  if (wallMs < validFromMs) return `it is not valid before ${new Date(validFromMs).toISOString()}`;
  return wallMs < expiresMs ? undefined : `it expired at ${new Date(expiresMs).toISOString()}`;
}

export function authoritiesIn({ ca }: Pick<CredentialTexts, "ca">): X509Certificate[] {
  return certificatesIn(ca, "ca");
}

/** When the certificate expires, in Unix milliseconds. */
export function expiryOf(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

/** The SHA-256 of each CA's certificate, as `openssl x509 -fingerprint -sha256` prints it. Throws `config-invalid`. */
export function fingerprintsOf(ca: string): string[] {
  return certificatesIn(ca, "ca").map(({ fingerprint256 }) => fingerprint256);
}

/** The fingerprint of the trusted CA that signed the certificate, either directly or through its chain. */
export function issuingCaFingerprint({ ca, certificate }: CredentialTexts): string | undefined {
  const chain = certificatesIn(certificate, "cert");
  const issuer = authoritiesIn({ ca }).find((authority) => chain.some((link) => isSignedBy(link, authority)));
  return issuer?.fingerprint256;
}

function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Parses all certificates in a PEM text. `setting` is the key in `gossip.tls` that an error names. */
function certificatesIn(pem: string, setting: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  if (blocks.length === 0) throw invalid(setting, "it holds no certificate");
  try {
    return blocks.map(parseCertificate);
  } catch (cause) {
    throw invalid(setting, messageOf(cause));
  }
}

function privateKey(pem: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (cause) {
    throw invalid(
      "key",
      pem.includes("PRIVATE KEY-----") ? `it is damaged (${messageOf(cause)})` : "it holds no private key",
    );
  }
}

function invalid(setting: string, why: string): AppError {
  return new AppError("config-invalid", `gossip.tls.${setting}: ${why}`, {
    hint: "`patina tls issue --ca DIR --out DIR` writes the three files, and `patina tls show FILE` says what is in one.",
  });
}
