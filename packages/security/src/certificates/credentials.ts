/** A node's credentials: its certificate and key, and the authorities that it trusts. */
import { createPrivateKey, type KeyObject, type X509Certificate } from "node:crypto";
import { AppError, messageOf } from "@patina/base";
import { isSignersAuthority, type MemberName, memberNameOf } from "./member-name.js";
import { parseCertificate } from "./parse-certificate.js";

/** PEM texts. There may be several authorities: the old one and the new one during a replacement. */
export interface CredentialTexts {
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/** Plain data, so that it can be passed to another thread. */
export interface Credentials extends CredentialTexts {
  readonly self: MemberName;
  /** The certificate is from a signer, so the agent renews it itself. */
  readonly isEnrolled: boolean;
  /** When the certificate becomes valid; Unix ms. */
  readonly validFromMs: number;
  /** When the certificate expires, and when the first of the authorities does; Unix ms. */
  readonly expiresMs: number;
  readonly authorityExpiresMs: number;
}

/** OpenSSL's name for P-256. Requests are signed with ES256, so with another key a region could publish nothing. */
const CURVE = "prime256v1";

/**
 * Throws `config-invalid` with the problem: no certificate, a key of another curve, a key of another certificate, no member's
 * name, or no signature by an authority in `ca`. A certificate that has expired, or is not valid yet, is accepted: its node
 * runs alone until the certificate is valid.
 */
export function parseCredentials(texts: CredentialTexts): Credentials {
  const authorities = authoritiesIn(texts);
  const [leaf, ...intermediates] = certificatesIn(texts.certificate, "cert");
  if (leaf === undefined) throw invalid("cert", "it holds no certificate");
  if (leaf.publicKey.asymmetricKeyDetails?.namedCurve !== CURVE) {
    throw invalid("cert", "its key is not of the curve P-256, with which a member signs");
  }
  if (!leaf.checkPrivateKey(privateKey(texts.key))) throw invalid("key", "it is not the key of the certificate");
  const self = memberNameOf(leaf);
  if (self === undefined) throw invalid("cert", "it does not name a member (patina://<cluster>/<role>/<node id>)");
  const issuer = [...intermediates, ...authorities].find((it) => leaf.checkIssued(it) && leaf.verify(it.publicKey));
  if (issuer === undefined) throw invalid("cert", "none of the authorities in gossip.tls.ca has signed it");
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
  return wallMs < expiresMs ? undefined : `it has expired at ${new Date(expiresMs).toISOString()}`;
}

export function authoritiesIn({ ca }: Pick<CredentialTexts, "ca">): X509Certificate[] {
  return certificatesIn(ca, "ca");
}

/** Unix ms. */
export function expiryOf(certificate: X509Certificate): number {
  return Date.parse(certificate.validTo);
}

/** The SHA-256 of each authority's certificate, as `openssl x509 -fingerprint -sha256` prints it. Throws `config-invalid`. */
export function fingerprintsOf(ca: string): string[] {
  return certificatesIn(ca, "ca").map(({ fingerprint256 }) => fingerprint256);
}

/** The fingerprint of the trusted authority behind the certificate, which may have signed it through a signer. */
export function authorityOf({ ca, certificate }: CredentialTexts): string | undefined {
  const chain = certificatesIn(certificate, "cert");
  return authoritiesIn({ ca }).find((it) => chain.some((link) => link.checkIssued(it) && link.verify(it.publicKey)))
    ?.fingerprint256;
}

function certificatesIn(pem: string, key: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  if (blocks.length === 0) throw invalid(key, "it holds no certificate");
  try {
    return blocks.map(parseCertificate);
  } catch (cause) {
    throw invalid(key, messageOf(cause));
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

function invalid(key: string, why: string): AppError {
  return new AppError("config-invalid", `gossip.tls.${key}: ${why}`, {
    hint: "`patina tls issue --ca DIR --out DIR` writes the three files, and `patina tls show FILE` says what is in one.",
  });
}
