/**
 * Describes a certificate file or a gossip keyring for `patina tls show`, without revealing any secret. The types here
 * are that command's JSON output.
 */
import type { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { decodePem } from "@patina/system";
import { authorityClusterOf, clientNameOf, expiryOf, memberNameOf, parseKeyring, readSecret } from "@patina/security";
import { readCertificate } from "./read-certificate.ts";

export interface ShownCertificate {
  readonly kind: "authority" | "member" | "other";
  readonly subject: string;
  readonly cluster: string | null;
  readonly role: string | null;
  readonly node: string | null;
  readonly valid_from: string;
  readonly valid_until: string;
  readonly expired: boolean;
  readonly fingerprint: string;
  readonly serial: string;
  /** For a client certificate, the holder's name and permission. */
  readonly client?: string;
}

export interface ShownKey {
  readonly epoch: number;
  /** `seals` is the key that encrypts outgoing datagrams. An `accepted` key is used only to decrypt. */
  readonly use: "seals" | "accepted";
}

export type ShownFile = { readonly certificates: ShownCertificate[] } | { readonly keys: ShownKey[] };

/** Throws `config-invalid` if the file holds neither certificates nor a keyring. */
export async function showFile(path: string, wallMs: number): Promise<ShownFile> {
  const text = readTextOf(path);
  if (text.trimStart().startsWith("{")) {
    const { primary, keys } = parseKeyring(await readSecret(path, "the keyring"), path);
    return { keys: keys.map(({ epoch }) => ({ epoch, use: epoch === primary ? "seals" : "accepted" })) };
  }
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  if (blocks.length === 0) {
    throw new AppError("config-invalid", `${path} holds neither certificates nor a keyring`, {
      hint: "Private keys are not shown.",
    });
  }
  return { certificates: blocks.map((block) => show(readCertificate(block, path), wallMs)) };
}

function show(certificate: X509Certificate, wallMs: number): ShownCertificate {
  const member = memberNameOf(certificate);
  const client = clientNameOf(certificate);
  const caCluster = authorityClusterOf(certificate);
  let kind: ShownCertificate["kind"] = "other";
  if (member !== undefined) kind = "member";
  else if (caCluster !== undefined) kind = "authority";
  return {
    kind,
    subject: certificate.subject,
    cluster: member?.cluster ?? client?.cluster ?? caCluster ?? null,
    role: member?.role ?? null,
    node: member?.node ?? null,
    valid_from: new Date(Date.parse(certificate.validFrom)).toISOString(),
    valid_until: new Date(expiryOf(certificate)).toISOString(),
    expired: expiryOf(certificate) <= wallMs,
    fingerprint: certificate.fingerprint256,
    serial: certificate.serialNumber.toLowerCase(),
    ...(client && { client: `${client.name} (${client.right})` }),
  };
}

function readTextOf(path: string): string {
  try {
    return decodePem(readFileSync(path), path);
  } catch (cause) {
    if (cause instanceof AppError) throw cause;
    throw new AppError("config-invalid", messageOf(cause), {
      cause,
      hint: "Name a file that `patina tls` has written.",
    });
  }
}
