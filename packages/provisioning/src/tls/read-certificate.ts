/** Parses a certificate file that a user named, which may be truncated or something else. */
import type { X509Certificate } from "node:crypto";
import { AppError, messageOf } from "@patina/base";
import { parseCertificate } from "@patina/security";

/** Throws `config-invalid` with the path. */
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
