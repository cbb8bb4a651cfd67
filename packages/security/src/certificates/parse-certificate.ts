/** Reads a certificate from a file that may be damaged. */
import { X509Certificate } from "node:crypto";

/** Throws for a damaged key too. Node decodes the key only at its first use, which may be in the middle of a request. */
export function parseCertificate(pem: string | Uint8Array): X509Certificate {
  const certificate = new X509Certificate(pem);
  if (certificate.publicKey.asymmetricKeyType === undefined) throw new Error("its key is of an unknown kind");
  return certificate;
}
