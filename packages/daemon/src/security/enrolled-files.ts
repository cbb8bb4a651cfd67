/**
 * Stores the keys and certificates of an _enrolled_ host, which gets its certificate from a signer (a worker that
 * issues certificates) and renews it automatically. The files are in the data directory, because the agent has to
 * replace them, and may not write to /etc.
 *
 *   member.key               created by the host. It never leaves the host, and never changes
 *   member.crt · ca.crt · keyring.json · routers/global.crt   from a signer
 *   checkpoint-<id>.json     from a signer, if the checkpoint store has a key
 *   dns-callers.txt          from a signer, if the fleet restricts its DNS
 *   signers.json             the URLs of the signers
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Api, GivenAnswer } from "@patina/contract";
import { keyFileNameIn } from "@patina/backup";
import { authoritiesIn, parseCredentials, parseKeyring, type SecurityPaths } from "@patina/security";
import { readJsonFile, writePublic, writeSecret } from "@patina/system";
import { z } from "zod";

export const signerUrls = z.array(z.url({ protocol: /^https$/ })).min(1);

/** The certificates and keys that a signer returns when a host enrols or renews its certificate. */
export type Issued = GivenAnswer<Api["renew"]>;

export function enrolledPaths(dir: string): SecurityPaths & { readonly routers: string; readonly signers: string } {
  return {
    ca: join(dir, "ca.crt"),
    cert: join(dir, "member.crt"),
    key: join(dir, "member.key"),
    keyring: join(dir, "keyring.json"),
    routers: join(dir, "routers"),
    signers: join(dir, "signers.json"),
  };
}

/**
 * Returns where any host has the fleet's list of DNS callers, whose presence restricts the DNS. The list is a file beside
 * the keys and not a setting, so that it can change without a restart, and because 0.7.0 rejects unknown settings.
 */
export function dnsCallersPathOf({ ca }: Pick<SecurityPaths, "ca">): string {
  return join(dirname(ca), "dns-callers.txt");
}

/**
 * Writes the files from a signer's response. If the agent could not start with them and its private `key`, it throws
 * `config-invalid` and writes nothing.
 */
export function storeIssued(dir: string, issued: Issued, key: string): void {
  const { certificate, ca, keyring, routers, signers, checkpoint_key: storeKey, dns_callers: dnsCallers } = issued;
  // These calls only validate: each throws if its part of the response is unusable.
  parseCredentials({ ca, certificate, key });
  parseKeyring(keyring, "the signer's keyring");
  authoritiesIn({ ca: routers });
  const storeKeyFile = storeKey === undefined ? "" : keyFileNameIn(storeKey);
  const paths = enrolledPaths(dir);
  const writeIfChanged = (write: typeof writePublic, path: string, text: string): void => {
    if (!existsSync(path) || readFileSync(path, "utf8") !== text) write(path, text);
  };
  // While the certificate is being replaced, ca.crt has both the old and the new CAs. An agent that stops between two
  // writes then still finds its certificate's CA, even if it has missed a round of a CA rotation.
  const previousCa = existsSync(paths.ca) ? readFileSync(paths.ca, "utf8") : ca;
  if (previousCa !== ca) writePublic(paths.ca, ca + previousCa);
  writeIfChanged(writePublic, paths.cert, certificate);
  writeIfChanged(writePublic, paths.ca, ca);
  writeIfChanged(writePublic, join(paths.routers, "global.crt"), routers);
  writeIfChanged(writePublic, paths.signers, `${JSON.stringify(signers)}\n`);
  if (storeKey !== undefined) writeIfChanged(writeSecret, join(dir, storeKeyFile), storeKey);
  if (dnsCallers !== undefined) writeIfChanged(writeSecret, dnsCallersPathOf(paths), dnsCallers);
  // The keyring comes last. During a rotation, a host that reports the new gossip key counts as having all new files.
  writeIfChanged(writeSecret, paths.keyring, keyring);
}

/** Throws if the file is missing or damaged. */
export function readSigners(dir: string): string[] {
  return signerUrls.parse(readJsonFile(enrolledPaths(dir).signers, { code: "config-invalid" }));
}
