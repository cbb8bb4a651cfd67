/** The file that makes a host a member: its configuration, certificate and keys. `patina fleet add` writes it, and `patina join` reads it. */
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
import { apiOf, CLUSTER_NAME, type FleetDir, type FleetPlan, type Machine, portsOf } from "./fleet-dir.js";
import { variablesSchema } from "./host-settings.js";
import { nextRound } from "./rotation.js";

/** Members through which a new one joins. Agents remember the others. */
const SEEDS = 3;
/** Workers of an existing region to which routers introduce themselves. The others learn of the routers from these. */
const INTRODUCED_MAX = 16;
const DNS_DOMAIN = "patina.internal";

/** Where the files of a host are. The text stands for the directories that `join` chooses. */
export const PLACES = { etc: "{etc}", data: "{data}" } as const;

/** `join` runs as root, so no path may lead out of its directory. */
const filePath = z.string().regex(/^tls\/[\w-]+\/[\w-]+\.\w+$/);

const machineFile = z.strictObject({
  patina: z.literal("machine 1"),
  cluster: z.string().regex(CLUSTER_NAME),
  name: z.string(),
  config: z.string(),
  /** Below the directory for configurations. Secrets are readable for the agent's user only. */
  files: z.array(z.strictObject({ path: filePath, text: z.string(), secret: z.boolean() })),
  removed: z.array(filePath),
  // `join` of 0.4.0 refuses a file with any of these keys, so each is written only if the fleet uses it.
  shares_host: z.literal(true).optional(),
  register: z.string().optional(),
  variables: variablesSchema.optional(),
});

export type MachineFile = z.infer<typeof machineFile>;

/** The certificate is renewed if `isRenewed`, if it expires soon, and if the address or the authority has changed. */
export async function machineFileOf(
  fleet: FleetDir,
  plan: FleetPlan,
  machine: Machine,
  isRenewed = false,
): Promise<MachineFile> {
  const { cluster, name, address } = machine;
  const ring = fleet.storeKey();
  const isGlobal = cluster === GLOBAL_CLUSTER;
  const dir = fleet.memberDir(machine);
  const { cert, key } = memberPathsIn(dir);
  const authority = await fleet.authority(cluster);
  const isSigner = machine.signer === true;
  const { days = MEMBER_DAYS } = machine;
  const member = { role: isGlobal ? "global" : "regional", days, hosts: [address], isSigner } as const;
  if (!existsSync(cert)) await ensureMember(dir, authority, member);
  // After the first round of a rotation, some hosts may not trust the new authority yet.
  else if (nextRound(fleet, cluster) !== "use") await (isRenewed ? renewMember : ensureMember)(dir, authority, member);
  // Each tier recognizes the members of the other one by their authority.
  const pathOf = (other: string): string => `tls/${isGlobal ? "regions" : "routers"}/${other}.crt`;
  const others = isGlobal ? plan.regions : [GLOBAL_CLUSTER];
  const storeKey = ring && { name: keyFileNameOf(ring), text: textOfKeyRing(ring) };
  const files = [
    { path: `tls/${cluster}/ca.crt`, text: authority.trusted, secret: false },
    { path: `tls/${cluster}/member.crt`, text: readFileSync(cert, "utf8"), secret: false },
    { path: `tls/${cluster}/member.key`, text: readFileSync(key, "utf8"), secret: true },
    ...(storeKey ? [{ path: `tls/${cluster}/${storeKey.name}`, text: storeKey.text, secret: true }] : []),
    // Before the keyring, by which a rotation judges how far the enrolled hosts have come.
    ...(isSigner ? await signerFiles(fleet, { ...plan, checkpoint_key: storeKey?.text }, machine) : []),
    { path: `tls/${cluster}/keyring.json`, text: authority.keyring, secret: true },
    ...others.map((other) => ({ path: pathOf(other), text: fleet.trusted(other), secret: false })),
  ];
  const removed = isGlobal ? plan.retired.map(pathOf) : [];
  return {
    patina: "machine 1",
    cluster,
    name,
    config: stringify(configOf(plan, machine, storeKey?.name)),
    files,
    removed,
    shares_host: machine.shares_host,
    register: isGlobal ? undefined : plan.register,
    variables: fleet.variables(),
  };
}

async function signerFiles(
  fleet: FleetDir,
  plan: FleetPlan & { readonly checkpoint_key: string | undefined },
  machine: Machine,
): Promise<MachineFile["files"]> {
  const { cluster } = machine;
  const copy = join(fleet.memberDir(machine), "signers.pem");
  // As with its own certificate, a signer keeps the old authority until every host trusts the new one.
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

/** What a host that has enrolled installs below the directory for configurations. Its keys are in its data directory. */
export function enrolledFileOf(plan: FleetPlan, machine: Machine, keyName: string | undefined): MachineFile {
  const { cluster, name } = machine;
  // Signers come first, as seeds: they were there when this host enrolled.
  const machines = plan.machines.toSorted((a, b) => Number(b.signer === true) - Number(a.signer === true));
  const config = stringify(configOf({ ...plan, machines }, machine, keyName, `${PLACES.data}/${cluster}/tls`));
  return { patina: "machine 1", cluster, name, config, files: [], removed: [] };
}

/** `keyName`: the file with the store's key, among the host's keys. `renewed`: the directory of an enrolled host's keys. */
function configOf(plan: FleetPlan, machine: Machine, keyName: string | undefined, renewed?: string): object {
  const { machines, checkpoints, retention = "standard", locations, signed_operators: isSigned, dns } = plan;
  const { cluster, name, address, signer } = machine;
  const ports = portsOf(machine);
  const { etc, data } = PLACES;
  const isGlobal = cluster === GLOBAL_CLUSTER;
  // `join` widens this on a host with IPv6. Agents cannot listen at `::` where the kernel lacks it.
  const everywhere = address.includes(":") ? "::" : "0.0.0.0";
  const tls = renewed ?? `${etc}/tls/${cluster}`;
  const seeds = machines.filter((each) => each.cluster === cluster).slice(0, SEEDS);
  const routers = machines.filter((each) => each.cluster === GLOBAL_CLUSTER);
  const authorities =
    renewed === undefined ? `${etc}/tls/${isGlobal ? "regions" : "routers"}` : enrolledPaths(renewed).routers;
  const isStandalone = plan.standalone === true && routers.length === 0;
  // Workers of 0.4.0 refuse this section.
  const page = isGlobal || isStandalone ? { ui: { enabled: true } } : {};
  const key = keyName === undefined ? {} : { key_file: `${tls}/${keyName}` };
  return {
    node_dir: `${data}/${cluster}/node`,
    ...(isGlobal ? machine.named && { worker: name } : { worker: name, machine_owners: true }),
    ...(Object.hasOwn(locations, cluster) ? { location: locations[cluster] } : {}),
    cluster: { name: cluster },
    gossip: {
      address: formatAddress(everywhere, ports.gossip),
      advertise: formatAddress(address, ports.gossip),
      seeds: seeds.map((seed) => formatAddress(seed.address, portsOf(seed).gossip)),
      keyring: `${tls}/keyring.json`,
      tls: { ca: `${tls}/ca.crt`, cert: `${tls}/member.crt`, key: `${tls}/member.key` },
    },
    api: {
      address: formatAddress(everywhere, ports.api),
      advertise: apiOf({ ...machine, api: undefined }),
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
      : { dns: { address: dns.includes(":") ? dns : formatAddress(everywhere, Number(dns)), domain: DNS_DOMAIN } }),
    ...featureSections(isGlobal ? "global" : "regional", { ...page, history: { enabled: true } }),
    ...(signer === true ? { signer: { authority: `${tls}/signers.pem`, fleet: `${tls}/fleet.json` } } : {}),
    ...(renewed === undefined ? {} : { renewal: { dir: renewed } }),
    ...(checkpoints === undefined ? {} : { checkpoint: { store: checkpoints, ...key, retention } }),
  };
}

function existingRegionsOf({ existing_regions: regions = [], machines }: FleetPlan): object {
  const entries = regions.flatMap((region) => {
    const workers = machines.filter(({ cluster }) => cluster === region).slice(0, INTRODUCED_MAX);
    return workers.length === 0 ? [] : [[region, workers.map(apiOf)] as const];
  });
  return entries.length === 0 ? {} : { existing_regions: Object.fromEntries(entries) };
}

/** Throws `config-invalid`. */
export async function readMachineFile(path: string): Promise<MachineFile> {
  const hint = "Name a file that `patina fleet add` has written.";
  if (path !== "-" && !existsSync(path)) throw new AppError("config-invalid", `there is no file ${path}`, { hint });
  const text = path === "-" ? await textOf(process.stdin) : await readSecret(path, "the host file");
  try {
    return machineFile.parse(JSON.parse(text));
  } catch (cause) {
    throw new AppError("config-invalid", `${path} is no host file: ${messageOf(cause)}`, { cause, hint });
  }
}
