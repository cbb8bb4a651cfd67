/**
 * Builds and reads join bundles. A join bundle is a JSON file, named `NAME.machine`, with everything that makes one
 * host a member: its agent's configuration, its certificate and its keys. `patina fleet add` builds the bundle from the
 * fleet directory, and `patina join` installs it on the host.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { AppError, messageOf, must } from "@patina/base";
import { keyFileNameOf, textOfKeyRing } from "@patina/checkpoint";
import { enrolledPaths } from "@patina/daemon";
import { formatAddress } from "@patina/endpoints";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { readSecret } from "@patina/security";
import { writeSecret } from "@patina/system";
import { stringify } from "smol-toml";
import { z } from "zod";
import { featureSections } from "../feature-sections.js";
import { signersAuthorityIn } from "../tls/authority-dir.js";
import { ensureMember, memberPathsIn, renewMember } from "../tls/member-dir.js";
import { MEMBER_DAYS } from "../tls/validity.js";
import { apiOf, CLUSTER_NAME, type FleetDir, type FleetPlan, type FleetHost, portsOf } from "./fleet-dir.js";
import { variablesSchema } from "./host-settings.js";
import { nextRound } from "./rotation.js";

/** The number of existing members that a new agent is configured to contact. It learns and remembers the others. */
const SEEDS = 3;
/**
 * When a standalone region gets routers, they introduce themselves to at most this many workers, which tell the others.
 */
const INTRODUCED_MAX = 16;
const DNS_DOMAIN = "patina.internal";

/** Placeholders in a bundle's configuration, which `join` replaces with the host's actual directories. */
export const DIR_PLACEHOLDERS = { etc: "{etc}", data: "{data}" } as const;

/** `join` runs as root, so a path must not be able to escape the configuration directory. */
const filePath = z.string().regex(/^tls\/[\w-]+\/[\w-]+\.\w+$/);

const bundleSchema = z.strictObject({
  patina: z.literal("machine 1"),
  cluster: z.string().regex(CLUSTER_NAME),
  name: z.string(),
  config: z.string(),
  /**
   * The files to write, relative to the configuration directory. Secret files are readable only by the agent's user.
   */
  files: z.array(z.strictObject({ path: filePath, text: z.string(), secret: z.boolean() })),
  /** The files to delete, which are the CA certificates of retired regions. */
  removed: z.array(filePath),
  // `join` of 0.4.0 refuses a file with any of these keys, so each is written only if the fleet uses it.
  shares_host: z.literal(true).optional(),
  register: z.string().optional(),
  variables: variablesSchema.optional(),
});

export type JoinBundle = z.infer<typeof bundleSchema>;

/**
 * Builds a host's bundle. Its certificate is reissued if `isRenewed` is set, if it expires soon, or if the host's
 * address or the CA has changed.
 */
export async function joinBundleFor(
  fleet: FleetDir,
  plan: FleetPlan,
  host: FleetHost,
  isRenewed = false,
): Promise<JoinBundle> {
  const { cluster, name, address } = host;
  const ring = fleet.storeKey();
  const isGlobal = cluster === GLOBAL_CLUSTER;
  const dir = fleet.memberDir(host);
  const { cert, key } = memberPathsIn(dir);
  const authority = await fleet.authority(cluster);
  const isSigner = host.signer === true;
  const { days = MEMBER_DAYS } = host;
  const member = { role: isGlobal ? "global" : "regional", days, hosts: [address], isSigner } as const;
  if (!existsSync(cert)) await ensureMember(dir, authority, member);
  // Nothing is reissued after the first round of a rotation, because some hosts may not trust the new CA yet.
  else if (nextRound(fleet, cluster) !== "use") await (isRenewed ? renewMember : ensureMember)(dir, authority, member);
  // Routers and workers authenticate each other, so each tier gets the other tier's CA certificates.
  const caPathOf = (other: string): string => `tls/${isGlobal ? "regions" : "routers"}/${other}.crt`;
  const otherTierClusters = isGlobal ? plan.regions : [GLOBAL_CLUSTER];
  const storeKey = ring && { name: keyFileNameOf(ring), text: textOfKeyRing(ring) };
  const files = [
    { path: `tls/${cluster}/ca.crt`, text: authority.trusted, secret: false },
    { path: `tls/${cluster}/member.crt`, text: readFileSync(cert, "utf8"), secret: false },
    { path: `tls/${cluster}/member.key`, text: readFileSync(key, "utf8"), secret: true },
    ...(storeKey ? [{ path: `tls/${cluster}/${storeKey.name}`, text: storeKey.text, secret: true }] : []),
    // These must precede the keyring, because a rotation takes a new keyring as proof that an enrolled host has the new
    // files.
    ...(isSigner ? await signerFiles(fleet, { ...plan, checkpoint_key: storeKey?.text }, host) : []),
    { path: `tls/${cluster}/keyring.json`, text: authority.keyring, secret: true },
    ...otherTierClusters.map((other) => ({ path: caPathOf(other), text: fleet.trusted(other), secret: false })),
  ];
  const removed = isGlobal ? plan.retired.map(caPathOf) : [];
  return {
    patina: "machine 1",
    cluster,
    name,
    config: stringify(configOf(plan, host, storeKey?.name)),
    files,
    removed,
    shares_host: host.shares_host,
    register: isGlobal ? undefined : plan.register,
    variables: fleet.variables(),
  };
}

/** Returns the extra files that a signer needs to enrol other hosts: the signers' CA and a copy of the fleet's plan. */
async function signerFiles(
  fleet: FleetDir,
  plan: FleetPlan & { readonly checkpoint_key: string | undefined },
  host: FleetHost,
): Promise<JoinBundle["files"]> {
  const { cluster } = host;
  const copy = join(fleet.memberDir(host), "signers.pem");
  // As with its own certificate, a signer keeps the old CA until every host trusts the new one.
  if (!existsSync(copy) || nextRound(fleet, cluster) !== "use") {
    const { certificate, key } = must(await signersAuthorityIn(fleet.authorityDir(cluster)), "the signers' authority");
    writeSecret(copy, certificate + key);
  }
  const machines = plan.machines.map((each) => ({ ...each, api: apiOf(each) }));
  return [
    { path: `tls/${cluster}/signers.pem`, text: readFileSync(copy, "utf8"), secret: true },
    { path: `tls/${cluster}/fleet.json`, text: `${JSON.stringify({ ...plan, machines })}\n`, secret: true },
  ];
}

/**
 * Builds the bundle for a host that enrolled with a token. It has only the configuration, because such a host keeps its
 * keys in its data directory.
 */
export function enrolledBundleFor(plan: FleetPlan, host: FleetHost, keyName: string | undefined): JoinBundle {
  const { cluster, name } = host;
  // Signers are sorted first so that they become the seeds, since they existed when this host enrolled.
  const machines = plan.machines.toSorted((a, b) => Number(b.signer === true) - Number(a.signer === true));
  const config = stringify(configOf({ ...plan, machines }, host, keyName, `${DIR_PLACEHOLDERS.data}/${cluster}/tls`));
  return { patina: "machine 1", cluster, name, config, files: [], removed: [] };
}

/**
 * Builds the agent's configuration. `keyName` is the file name of the checkpoint key. `enrolledKeysDir` is set only for
 * a host that enrolled with a token.
 */
function configOf(plan: FleetPlan, host: FleetHost, keyName: string | undefined, enrolledKeysDir?: string): object {
  const { machines, checkpoints, retention = "standard", locations, signed_operators: isSigned, dns } = plan;
  const { cluster, name, address, signer } = host;
  const ports = portsOf(host);
  const { etc, data } = DIR_PLACEHOLDERS;
  const isGlobal = cluster === GLOBAL_CLUSTER;
  // `join` changes 0.0.0.0 to `::` on a host with IPv6. `::` cannot be the default, because listening there fails on a
  // kernel without IPv6.
  const wildcardHost = address.includes(":") ? "::" : "0.0.0.0";
  const tls = enrolledKeysDir ?? `${etc}/tls/${cluster}`;
  const seeds = machines.filter((each) => each.cluster === cluster).slice(0, SEEDS);
  const routers = machines.filter((each) => each.cluster === GLOBAL_CLUSTER);
  // This is the directory with the other tier's CA certificates.
  const authorities =
    enrolledKeysDir === undefined
      ? `${etc}/tls/${isGlobal ? "regions" : "routers"}`
      : enrolledPaths(enrolledKeysDir).routers;
  const isStandalone = plan.standalone === true && routers.length === 0;
  // Other workers do not get this section, because workers of 0.4.0 reject it.
  const dashboard = isGlobal || isStandalone ? { ui: { enabled: true } } : {};
  const key = keyName === undefined ? {} : { key_file: `${tls}/${keyName}` };
  return {
    node_dir: `${data}/${cluster}/node`,
    // `worker` is the agent's name. A router that was added by 0.4.0 is not `named`, and gets none.
    ...(isGlobal ? host.named && { worker: name } : { worker: name, machine_owners: true }),
    ...(Object.hasOwn(locations, cluster) ? { location: locations[cluster] } : {}),
    cluster: { name: cluster },
    gossip: {
      address: formatAddress(wildcardHost, ports.gossip),
      advertise: formatAddress(address, ports.gossip),
      seeds: seeds.map((seed) => formatAddress(seed.address, portsOf(seed).gossip)),
      keyring: `${tls}/keyring.json`,
      tls: { ca: `${tls}/ca.crt`, cert: `${tls}/member.crt`, key: `${tls}/member.key` },
    },
    api: {
      address: formatAddress(wildcardHost, ports.api),
      // Advertise the port that this configuration listens on, even if the plan records another URL for the host.
      advertise: apiOf({ ...host, api: undefined }),
      access: "enforce",
      ...(isSigned === true ? { signed_operators: true } : {}),
      ...(isGlobal ? {} : { authorities }),
      local: { address: `unix:${data}/${cluster}/api.sock`, right: isGlobal ? "read" : "write" },
    },
    ...(isGlobal
      ? { borders: { authorities, ...existingRegionsOf(plan) } }
      : { global: isStandalone ? { standalone: true } : { apis: routers.map(apiOf) } }),
    ...(isGlobal || dns === undefined
      ? {}
      : { dns: { address: dns.includes(":") ? dns : formatAddress(wildcardHost, Number(dns)), domain: DNS_DOMAIN } }),
    ...featureSections(isGlobal ? "global" : "regional", { ...dashboard, history: { enabled: true } }),
    ...(signer === true ? { signer: { authority: `${tls}/signers.pem`, fleet: `${tls}/fleet.json` } } : {}),
    ...(enrolledKeysDir === undefined ? {} : { renewal: { dir: enrolledKeysDir } }),
    ...(checkpoints === undefined ? {} : { checkpoint: { store: checkpoints, ...key, retention } }),
  };
}

/** Returns the setting with which routers find the workers of regions that ran before the fleet had routers. */
function existingRegionsOf({ existing_regions: regions = [], machines }: FleetPlan): object {
  const entries = regions.flatMap((region) => {
    const workers = machines.filter(({ cluster }) => cluster === region).slice(0, INTRODUCED_MAX);
    return workers.length === 0 ? [] : [[region, workers.map(apiOf)] as const];
  });
  return entries.length === 0 ? {} : { existing_regions: Object.fromEntries(entries) };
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
