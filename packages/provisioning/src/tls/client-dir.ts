/** A person's directory of certificates, one per cluster: `<cluster>.crt`, `<cluster>.key` and the authority, `<cluster>.ca.crt`. */
import { X509Certificate } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { clientUri, expiryOf, issueClientCertificate } from "@patina/security";
import { newNodeId, systemNow, writePublic, writeSecret } from "@patina/system";
import type { AuthorityDir } from "./authority-dir.js";
import { validFor } from "./validity.js";

export interface NewClient {
  readonly name: string;
  readonly right: string;
  readonly days: number;
}

const NAME = /^[\w.@-]{1,64}$/;

/** Replaces an earlier certificate for the same cluster. Returns the name in the certificate, and its end. */
export async function issueClient(
  dir: string,
  { authority, trusted }: AuthorityDir,
  { name, right, days }: NewClient,
): Promise<{ readonly uri: string; readonly untilMs: number }> {
  if (!NAME.test(name)) {
    throw new AppError("bad-request", `--name ${name}: must be up to 64 letters, digits, dots, dashes, or @`);
  }
  const wanted = validFor(days, systemNow().wallMs);
  const untilMs = Math.min(wanted.untilMs, expiryOf(new X509Certificate(authority.certificate)));
  const issued = await issueClientCertificate(authority, { name, right }, { ...wanted, untilMs }, newNodeId());
  const { cluster } = authority;
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  writePublic(join(dir, `${cluster}.ca.crt`), trusted);
  writeSecret(join(dir, `${cluster}.key`), issued.key);
  writePublic(join(dir, `${cluster}.crt`), issued.certificate);
  return { uri: clientUri({ cluster, name, right }), untilMs };
}
