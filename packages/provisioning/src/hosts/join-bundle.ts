/**
 * Builds and reads join bundles. A join bundle is a JSON file, named `NAME.machine`, with everything that makes one
 * host a member: its agent's configuration, its certificate and its keys. `patina fleet add` builds the bundle on the
 * operator's workstation, from the fleet's CAs and its plan (settings and hosts). `patina join` installs the bundle.
 *
 * A host can also join with only a token ("enrol"). It then gets its certificate and keys from a _signer_, a worker
 * whose own bundle includes a CA for that purpose.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { AppError, messageOf, must } from "@patina/base";
import { keyFileNameOf, textOfKeyRing } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { readSecret } from "@patina/security";
import { writeSecret } from "@patina/system";
import { stringify } from "smol-toml";
import { z } from "zod";
import { type AuthorityDir, signersAuthorityIn } from "../tls/authority-dir.ts";
import { ensureMember, memberPathsIn, renewMember } from "../tls/member-dir.ts";
import { MEMBER_DAYS } from "../tls/validity.ts";
import { agentConfig, DIR_PLACEHOLDERS } from "./agent-config.ts";
import { withoutChoices } from "./fleet-choices.ts";
import { composeNamesComment, composeNamesOf, withComposeNames } from "./compose-names.ts";
import { DNS_CALLERS_FILE, dnsCallersText } from "./dns-callers.ts";
import type { FleetDir } from "./fleet-dir.ts";
import { CLUSTER_NAME, type FleetPlan, type FleetHost, apiOf } from "./fleet-plan.ts";
import { variablesSchema } from "./host-settings.ts";
import { nextRotationRound } from "./rotation.ts";

/** `join` runs as root, so a path must not be able to escape the configuration directory. */
const filePath = z.string().regex(/^tls\/[\w-]+\/[\w-]+\.\w+$/);

const bundleSchema = z.strictObject({
  patina: z.literal("machine 1"), // The file's format and version.
  cluster: z.string().regex(CLUSTER_NAME),
  name: z.string(),
  config: z.string(),
  /**
   * The files to write, relative to the configuration directory. Secret files are readable only by the agent's user.
   */
  files: z.array(z.strictObject({ path: filePath, text: z.string(), secret: z.boolean() })),
  /** The files to delete, which are the CA certificates of retired regions and the keys of former stores. */
  removed: z.array(filePath),
  // The following fields are omitted if they are unused.
  shares_host: z.literal(true).optional(),
  register: z.string().optional(),
  variables: variablesSchema.optional(),
});

export type JoinBundle = z.infer<typeof bundleSchema>;

/**
 * Builds a host's bundle. The host's certificate is reissued if `mustRenew` is set, if the certificate expires soon, or
 * if the host's address or the CA has changed. It is never reissued while a new CA is still being distributed.
 */
export async function joinBundleFor(
  fleet: FleetDir,
  fleetPlan: FleetPlan,
  host: FleetHost,
  mustRenew = false,
): Promise<JoinBundle> {
  const { cluster, name } = host;
  const { url, key: backupKeys, variables, formerKeyFiles } = fleet.storeOf(cluster);
  // A host, and through a signer every host that enrols, learns only of its own cluster's store.
  const plan = {
    ...planForHosts(fleetPlan),
    checkpoints: url,
    sealed_store: backupKeys && url,
    own_stores: undefined,
  };
  const isRouter = cluster === GLOBAL_CLUSTER;
  const { cert, key } = memberPathsIn(fleet.memberDir(host));
  const authority = await fleet.openCa(cluster);
  const isSigner = host.signer === true;
  await issueCertificateIfDue(fleet, host, authority, mustRenew);

  // Routers and workers authenticate each other, so each tier gets the other tier's CA certificates.
  const caPathOf = (other: string): string => `tls/${isRouter ? "regions" : "routers"}/${other}.crt`;
  const otherTierClusters = isRouter ? plan.regions : [GLOBAL_CLUSTER];
  const backupKeyFile = backupKeys && { name: keyFileNameOf(backupKeys), text: textOfKeyRing(backupKeys) };

  // The host installs the files in the order of this list.
  const files = [
    { path: `tls/${cluster}/ca.crt`, text: authority.trusted, secret: false },
    { path: `tls/${cluster}/member.crt`, text: readFileSync(cert, "utf8"), secret: false },
    { path: `tls/${cluster}/member.key`, text: readFileSync(key, "utf8"), secret: true },
  ];
  if (backupKeyFile !== undefined)
    files.push({ path: `tls/${cluster}/${backupKeyFile.name}`, text: backupKeyFile.text, secret: true });
  // A host without `--dns` gets the file too, because its local settings can turn the DNS on.
  const dnsCallers = dnsCallersText(fleetPlan);
  if (dnsCallers !== undefined)
    files.push({ path: `tls/${cluster}/${DNS_CALLERS_FILE}`, text: dnsCallers, secret: true });
  // Install the gossip keyring after the signer's files. Otherwise, a signer could hand out the new keyring with old
  // files, and `patina fleet rotate` would take that keyring as proof that the receiving host is up to date.
  if (isSigner) files.push(...(await signerFiles(fleet, { ...plan, checkpoint_key: backupKeyFile?.text }, host)));
  files.push({ path: `tls/${cluster}/keyring.json`, text: authority.keyring, secret: true });
  for (const other of otherTierClusters)
    files.push({ path: caPathOf(other), text: fleet.trustedCaPem(other), secret: false });

  const removed = [
    ...(isRouter ? plan.retired.map(caPathOf) : []),
    ...formerKeyFiles.map((it) => `tls/${cluster}/${it}`),
  ];
  return {
    patina: "machine 1",
    cluster,
    name,
    config:
      stringify(agentConfig(plan, host, backupKeyFile?.name)) +
      (isRouter ? "" : composeNamesComment(plan.compose_names)),
    files,
    removed,
    shares_host: host.shares_host,
    register: isRouter ? undefined : plan.register,
    variables,
  };
}

/** Replaces the fleet's choices with their effects. The registrar's flags carry theirs to hosts of any release. */
function planForHosts(plan: FleetPlan): FleetPlan {
  const names = composeNamesOf(plan);
  const register = plan.register && withComposeNames(plan.register, names);
  return { ...withoutChoices(plan), register, compose_names: names === "project" ? names : undefined };
}

/** Issues the host's certificate in the fleet directory, unless the existing certificate can stay. */
async function issueCertificateIfDue(
  fleet: FleetDir,
  host: FleetHost,
  authority: AuthorityDir,
  mustRenew: boolean,
): Promise<void> {
  const { cluster, address, days = MEMBER_DAYS } = host;
  const dir = fleet.memberDir(host);
  const hasCertificate = existsSync(memberPathsIn(dir).cert);
  // If the CA is being rotated, a new certificate would come from the new CA, which some hosts may not trust yet.
  if (hasCertificate && isDistributingNewCa(fleet, cluster)) return;
  const role = cluster === GLOBAL_CLUSTER ? "global" : "regional";
  const member = { role, days, hosts: [address], isSigner: host.signer === true } as const;
  if (hasCertificate && mustRenew) await renewMember(dir, authority, member);
  else await ensureMember(dir, authority, member);
}

/** Returns the extra files that a signer needs to enrol other hosts: the signers' CA and a copy of the fleet's plan. */
async function signerFiles(
  fleet: FleetDir,
  plan: FleetPlan & { readonly checkpoint_key: string | undefined },
  host: FleetHost,
): Promise<JoinBundle["files"]> {
  const { cluster } = host;
  const signersCaPath = join(fleet.memberDir(host), "signers.pem");
  // Update this host's copy of the signers' CA, but keep the old copy until every host trusts the new CA.
  if (!existsSync(signersCaPath) || !isDistributingNewCa(fleet, cluster)) {
    const { certificate, key } = must(await signersAuthorityIn(fleet.authorityDir(cluster)), "the signers' authority");
    writeSecret(signersCaPath, certificate + key);
  }
  const machines = plan.machines.map((each) => ({ ...each, api: apiOf(each) }));
  return [
    { path: `tls/${cluster}/signers.pem`, text: readFileSync(signersCaPath, "utf8"), secret: true },
    { path: `tls/${cluster}/fleet.json`, text: `${JSON.stringify({ ...plan, machines })}\n`, secret: true },
  ];
}

/**
 * Builds the bundle for a host that enrolled with a token. It has only the configuration, because such a host keeps its
 * keys in its data directory.
 */
export function enrolledBundleFor(plan: FleetPlan, host: FleetHost, backupKeyName: string | undefined): JoinBundle {
  const { cluster, name } = host;
  // Signers are sorted first so that they become the seeds, since they existed when this host enrolled.
  const machines = plan.machines.toSorted((a, b) => Number(b.signer === true) - Number(a.signer === true));
  const config = stringify(
    agentConfig({ ...plan, machines }, host, backupKeyName, `${DIR_PLACEHOLDERS.data}/${cluster}/tls`),
  );
  return {
    patina: "machine 1",
    cluster,
    name,
    config: config + composeNamesComment(plan.compose_names),
    files: [],
    removed: [],
  };
}

/**
 * Whether some hosts may not trust the cluster's new CA yet. `patina fleet rotate` distributes the CA in one round, and
 * starts issuing certificates from that CA in the next round, which is named `use`.
 */
function isDistributingNewCa(fleet: FleetDir, cluster: string): boolean {
  return nextRotationRound(fleet, cluster) === "use";
}

/** Reads a bundle from a file, or from standard input for `-`. Throws `config-invalid` if it is missing or invalid. */
export async function readJoinBundle(path: string): Promise<JoinBundle> {
  const hint = "Name a file that `patina fleet add` has written.";
  if (path !== "-" && !existsSync(path)) throw new AppError("config-invalid", `there is no file ${path}`, { hint });
  const text = path === "-" ? await textOf(process.stdin) : await readSecret(path, "the join bundle");
  try {
    return bundleSchema.parse(JSON.parse(text));
  } catch (cause) {
    throw new AppError("config-invalid", `${path} is not a join bundle: ${messageOf(cause)}`, { cause, hint });
  }
}
