/**
 * The keys of a host that has enrolled. They are in its data directory, because the agent replaces them and may not write to /etc.
 *
 *   member.key               made by the host. It never leaves the host, and never changes
 *   member.crt · ca.crt · keyring.json · routers/global.crt   from a signer
 *   checkpoint-<id>.json     from a signer, if the checkpoint store has a key
 *   signers.json             the URLs of the signers
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Api, GivenAnswer } from "@patina/contract";
import { keyFileNameIn } from "@patina/backup";
import { authoritiesIn, parseCredentials, parseKeyring, type SecurityPaths } from "@patina/security";
import { readJsonFile, writePublic, writeSecret } from "@patina/system";
import { z } from "zod";

export const signerUrls = z.array(z.url({ protocol: /^https$/ })).min(1);

/** A signer's answer. */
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

/** Throws `config-invalid`, and writes nothing, unless the agent could start with these files and its `key`. */
export function storeIssued(dir: string, issued: Issued, key: string): void {
  const { certificate, ca, keyring, routers, signers, checkpoint_key: storeKey } = issued;
  parseCredentials({ ca, certificate, key });
  parseKeyring(keyring, "the signer's keyring");
  authoritiesIn({ ca: routers });
  const storeKeyFile = storeKey === undefined ? "" : keyFileNameIn(storeKey);
  const paths = enrolledPaths(dir);
  const update = (write: typeof writePublic, path: string, text: string): void => {
    if (!existsSync(path) || readFileSync(path, "utf8") !== text) write(path, text);
  };
  // An agent that stops between two steps must find its certificate's authority in ca.crt, even if it has missed a round.
  const before = existsSync(paths.ca) ? readFileSync(paths.ca, "utf8") : ca;
  if (before !== ca) writePublic(paths.ca, ca + before);
  update(writePublic, paths.cert, certificate);
  update(writePublic, paths.ca, ca);
  update(writePublic, join(paths.routers, "global.crt"), routers);
  update(writePublic, paths.signers, `${JSON.stringify(signers)}\n`);
  if (storeKey !== undefined) update(writeSecret, join(dir, storeKeyFile), storeKey);
  update(writeSecret, paths.keyring, keyring); // Last: a rotation takes its epoch as the sign that all has arrived.
}

/** Throws if the file is missing or damaged. */
export function readSigners(dir: string): string[] {
  return signerUrls.parse(readJsonFile(enrolledPaths(dir).signers, { code: "config-invalid" }));
}
