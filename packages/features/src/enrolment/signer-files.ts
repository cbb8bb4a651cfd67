/**
 * Reads the files of a signer, which is a worker that issues certificates to new hosts: the CA with which it signs, the
 * fleet file with the operator's list of hosts (`machines`), and the keys that it hands out with each certificate.
 * They are read again for every request.
 */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { type DaemonConfig, dnsCallersPathOf, type Issued } from "@patina/daemon";
import { type Authority, openAuthorityFile, readSecret } from "@patina/security";
import { z } from "zod";

/**
 * The schema of the fleet file. Unknown keys are preserved, because enrolling hosts build their configuration from it.
 */
const fleetFile = z.looseObject({
  checkpoint_key: z.string().optional(),
  machines: z.array(
    z.looseObject({
      cluster: z.string(),
      name: z.string(),
      address: z.string(),
      api: z.string(),
      signer: z.boolean().optional(),
    }),
  ),
});

export type Fleet = z.infer<typeof fleetFile>;

export interface Paths {
  readonly authority: string;
  readonly fleet: string;
}

interface Files {
  readonly authority: Authority;
  readonly fleet: Fleet;
  readonly keys: Omit<Issued, "certificate">;
}

/**
 * Reads the signer's files in the reverse of the order in which `patina join` writes them. During a rotation, a host
 * therefore never gets a new keyring together with old CAs.
 */
export async function readSignerFiles({ gossip, api, cluster }: DaemonConfig, paths: Paths): Promise<Files> {
  const hint = "Join this host with the join bundle from `patina fleet add --signer`.";
  if (gossip.tls === undefined || gossip.keyring === undefined || api.authorities === undefined)
    throw new AppError("config-invalid", "a signer needs gossip.tls, gossip.keyring and api.authorities", { hint });
  try {
    const keyring = await readSecret(gossip.keyring, "gossip.keyring");
    const fleet = fleetFile.parse(JSON.parse(await readSecret(paths.fleet, "signer.fleet")));
    const authority = openAuthorityFile(await readSecret(paths.authority, "signer.authority"), paths.authority);
    const ca = await readFile(gossip.tls.ca, "utf8");
    const routers = await readFile(join(api.authorities, "global.crt"), "utf8"); // The global index servers' CA.
    const signers = fleet.machines.flatMap((each) =>
      each.cluster === cluster.name && each.signer === true ? each.api : [],
    );
    const callersPath = dnsCallersPathOf(gossip.tls);
    const callers = existsSync(callersPath) ? await readFile(callersPath, "utf8") : undefined;
    const keys = { ca, keyring, routers, signers, checkpoint_key: fleet.checkpoint_key, dns_callers: callers };
    return { authority, fleet, keys };
  } catch (cause) {
    throw new AppError("config-invalid", `the signer cannot use its files: ${messageOf(cause)}`, { cause, hint });
  }
}
