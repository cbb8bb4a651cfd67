/**
 * Parses a certificate from a file that the user supplied. The file may be truncated or not be a certificate at all, so
 * a parsing failure becomes an error with the file's path and a remedy.
 */
import type { X509Certificate } from "node:crypto";
import { AppError, messageOf } from "@patina/base";
import { parseCertificate } from "@patina/security";

/** Throws `config-invalid` if the certificate is damaged. `path` is used only in the message. */
export function readCertificate(pem: string | Uint8Array, path: string): X509Certificate {
  try {
    return parseCertificate(pem);
  } catch (cause) {
    throw new AppError("config-invalid", `${path}: a certificate in it is damaged (${messageOf(cause)})`, {
      cause,
      hint: "Copy it again from where it was made, or move it away and issue another: patina tls issue --ca DIR --out DIR",
    });
  }
}
