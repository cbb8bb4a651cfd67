/**
 * Parses a certificate from a file that may be damaged. Node decodes a certificate's public key only on first use, so a
 * damaged key could cause an error in the middle of a request. This function decodes the key immediately.
 */
import { X509Certificate } from "node:crypto";

/** Throws if the certificate or its public key is invalid. */
export function parseCertificate(pem: string | Uint8Array): X509Certificate {
  const certificate = new X509Certificate(pem);
  if (certificate.publicKey.asymmetricKeyType === undefined) throw new Error("its key is of an unknown kind");
  return certificate;
}
