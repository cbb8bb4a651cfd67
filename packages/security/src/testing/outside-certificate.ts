/** Certificates as a company's own tools would make them. They name no cluster, and a CA may have intermediates. */
import { createPrivateKey, KeyObject, webcrypto } from "node:crypto";
import type { KeyPair } from "../certificates/authority.ts";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;

/** The certificate is valid for a year, for `name` and 127.0.0.1. Without `issuer`, it is self-signed. */
export async function outsideCertificate(name: string, kind: "ca" | "server", issuer?: KeyPair): Promise<KeyPair> {
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  const { publicKey, privateKey } = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const key = KeyObject.from(privateKey).export({ format: "pem", type: "pkcs8" }).toString();
  const certificate = await x509.X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: issuer === undefined ? `CN=${name}` : new x509.X509Certificate(issuer.certificate).subject,
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: createPrivateKey(issuer?.key ?? key).toCryptoKey(ALGORITHM, false, ["sign"]),
    extensions: [
      new x509.BasicConstraintsExtension(kind === "ca"),
      new x509.SubjectAlternativeNameExtension([
        { type: "dns", value: name },
        { type: "ip", value: "127.0.0.1" },
      ]),
    ],
  });
  return { certificate: `${certificate.toString("pem")}\n`, key };
}
