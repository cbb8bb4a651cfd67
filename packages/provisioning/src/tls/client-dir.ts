/**
 * Issues client certificates into a user's identity directory, which commands find through PATINA_IDENTITY. For each
 * cluster, the directory holds `<cluster>.crt`, `<cluster>.key` and the CA certificate `<cluster>.ca.crt`. Reissuing a
 * certificate does not invalidate the earlier ones, so `<cluster>.replaced` lists their serial numbers for `patina
 * revoke` to revoke as well.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { clientNameOf, clientUri, expiryOf, issueClientCertificate } from "@patina/security";
import { makeDirectoryDurably, newNodeId, systemNow, writePublic, writeTogether } from "@patina/system";
import type { AuthorityDir } from "./authority-dir.ts";
import { validFor } from "./validity.ts";

export interface NewClient {
  readonly name: string;
  readonly right: string;
  readonly days: number;
}

const NAME = /^[\w.@-]{1,64}$/;

/**
 * Issues a certificate, replacing any earlier one for the same cluster. Returns the identity in the certificate and its
 * expiry.
 */
export async function issueClient(
  dir: string,
  { authority, trusted }: AuthorityDir,
  { name, right, days }: NewClient,
): Promise<{ readonly uri: string; readonly untilMs: number }> {
  if (!NAME.test(name)) {
    throw new AppError("bad-request", `--name ${name}: must be up to 64 letters, digits, dots, dashes, or @`);
  }
  const wanted = validFor(days, systemNow().wallMs);
  // A certificate must not outlive its CA.
  const untilMs = Math.min(wanted.untilMs, expiryOf(new X509Certificate(authority.certificate)));
  // A random node id serves as the certificate's serial number.
  const issued = await issueClientCertificate(authority, { name, right }, { ...wanted, untilMs }, newNodeId());
  const { cluster } = authority;
  makeDirectoryDurably(dir, 0o700);
  recordReplaced(join(dir, `${cluster}.crt`), name);
  writePublic(join(dir, `${cluster}.ca.crt`), trusted);
  writeTogether(dir, cluster, [
    { name: `${cluster}.key`, text: issued.key, secret: true },
    { name: `${cluster}.crt`, text: issued.certificate, secret: false },
  ]);
  return { uri: clientUri({ cluster, name, right }), untilMs };
}

/** The serial numbers of the certificates that the one in this file has replaced, the oldest first. */
export function replacedSerials(certificate: string): string[] {
  const list = listBeside(certificate);
  return existsSync(list) ? (readFileSync(list, "utf8").match(/^[0-9a-f]{16,40}$/gm) ?? []) : [];
}

const listBeside = (certificate: string): string => `${certificate.replace(/\.crt$/, "")}.replaced`;

/**
 * Adds the certificate at `path` to the list of replaced ones. If it was issued under a different name, the list is
 * cleared instead.
 */
function recordReplaced(path: string, name: string): void {
  let earlier: X509Certificate;
  try {
    earlier = new X509Certificate(readFileSync(path));
  } catch {
    return; // There is no earlier certificate, or it is damaged and about to be replaced.
  }
  const serials =
    clientNameOf(earlier)?.name === name ? [...replacedSerials(path), earlier.serialNumber.toLowerCase()] : [];
  writePublic(listBeside(path), serials.map((serial) => `${serial}\n`).join(""));
}
