/**
 * Implements `patina fleet add`, which lists a host in the operator's fleet directory, and creates its join bundle. The
 * bundle is saved as a file, or delivered with `--ssh`. Adding a listed host again recreates its bundle.
 */
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { AppError } from "@patina/base";
import { clusterFlag } from "@patina/health";
import { GLOBAL_CLUSTER } from "@patina/operator";
import {
  FleetDir,
  joinBundleFor,
  portsOf,
  prepareSigner,
  withHost,
  type FleetHost,
  type FleetPlan,
} from "@patina/provisioning";
import { canonicalHost, MACHINE_NAME } from "@patina/security";
import { writeSecret } from "@patina/system";
import { pc } from "../../colours.ts";
import { type PortFlags, portsFrom } from "../../options/port-options.ts";
import { note } from "../../output.ts";
import { prepareStoreForHost } from "./cluster-stores.ts";
import { installStep, readDebianFile } from "./debian-package.ts";
import { deliveriesFor, deliverOverSsh, distributeBundles, prepareAndJoin, type SshFlags } from "./delivery.ts";
import { admitToDelivery } from "./revoked-neighbour.ts";

interface AddFlags extends SshFlags, PortFlags {
  /** The path of a Debian package to install over SSH before the host joins. */
  readonly install?: string;
  readonly dir: string;
  readonly address: string;
  readonly out?: string;
  readonly signer?: boolean;
  /** How long the host's certificates are valid. */
  readonly days?: number;
}

const PACKAGE_HINT = "Name Patina's .deb file. On hosts without apt, install Patina yourself, and leave out --install.";

export async function addHost(cluster: string, name: string, flags: AddFlags): Promise<void> {
  const { dir, address, out = `${name}.machine` } = flags;
  checkAddressAndName(address, name);
  const fleet = new FleetDir(dir);
  const listed = fleet.read(cluster);
  const preparation =
    flags.install === undefined ? undefined : installStep(readDebianFile(flags.install, "--install", PACKAGE_HINT));

  const isThisHost = (host: FleetHost): boolean => host.cluster === cluster && host.name === name;
  const previousEntry = listed.machines.find(isThisHost);
  // A signer that is added again remains a signer, because its host still has the signing key.
  const signer = flags.signer ?? previousEntry?.signer;
  const days = flags.days ?? previousEntry?.days;
  // A host that is added again at the same address keeps the other fields of its entry.
  const entryAtSameAddress = previousEntry?.address === address ? previousEntry : undefined;
  const { revoked_neighbour: neighbour, ...keptFields }: Partial<FleetHost> = entryAtSameAddress ?? {};
  const ports = portsFrom(flags, previousEntry?.ports);
  // A recorded URL would send commands to the former port.
  if (flags.apiPort !== undefined) delete keptFields.api;
  const wanted = { ...keptFields, cluster, name, address, ports, signer, days };
  await prepareStoreForHost(fleet, withHost(listed, wanted).plan, cluster);
  const plan = fleet.read();
  const { plan: nextPlan, machine } = withHost(plan, wanted);

  // Other hosts need new bundles to learn of a new signer, or of a signer's new address.
  const isNewSigner = signer === true && entryAtSameAddress?.signer !== true;
  const affectedHosts = isNewSigner ? await prepareSigner(fleet, cluster) : [];
  const otherHosts = affectedHosts.filter((host) => !isThisHost(host));
  noteMissingRouters(nextPlan);
  noteStoreOfNewCluster(plan, cluster);

  const needsNewCertificate = days !== previousEntry?.days;
  const bundle = await joinBundleFor(fleet, nextPlan, machine, needsNewCertificate);
  if (flags.ssh !== true) writeSecret(out, `${JSON.stringify(bundle)}\n`);
  fleet.write(nextPlan);
  if (neighbour !== undefined) note(`${address} is trusted again, although ${neighbour.name} was revoked there.`);
  if (cluster === GLOBAL_CLUSTER) noteFirstRouter(plan);
  if (previousEntry !== undefined) noteMove(previousEntry, machine, nextPlan);

  const otherBundlesDir = join(dirname(out), "machines");
  const firstHost = hostSeededOnlyBy(machine, nextPlan);
  // A new signer's cluster gets new bundles anyway.
  const needsSeed =
    firstHost !== undefined && !otherHosts.some((it) => it.cluster === cluster && it.name === firstHost.name);
  if (flags.ssh === true) {
    const otherDeliveries = await deliveriesFor(fleet, otherHosts, otherBundlesDir);
    // Only this command installs the package, but a second run no longer finds the other hosts affected.
    const retry = `repeating this command${otherHosts.length === 0 ? "" : " and then running `patina fleet renew --ssh`"}`;
    await deliverOverSsh([{ machine, file: bundle, path: out, preparation }, ...otherDeliveries], flags, retry);
    if (needsSeed) await deliverSeed(fleet, firstHost, flags);
    return;
  }
  printSavedBundle({ cluster, name, address }, out);
  if (previousEntry !== undefined) noteUndeliveredMove(previousEntry, machine);
  if (needsSeed && entryAtSameAddress === undefined) noteMissingSeed(firstHost);
  if (otherHosts.length === 0) return;
  note("Before any host enrols, these hosts must install new join bundles to learn of the signer:");
  await distributeBundles(fleet, otherHosts, { dir, out: otherBundlesDir });
}

/**
 * Returns the cluster's first host if `added` is its only peer. The first host's original bundle names no other seed,
 * so after losing its disk, that host would act as a new, empty cluster.
 */
function hostSeededOnlyBy(added: FleetHost, { machines }: FleetPlan): FleetHost | undefined {
  const [first, ...others] = machines.filter(({ cluster }) => cluster === added.cluster);
  return others.length === 1 && first?.name !== added.name ? first : undefined;
}

/** A failure is only reported, because the host that the operator asked for has joined. */
async function deliverSeed(fleet: FleetDir, machine: FleetHost, { sshUser = "root" }: SshFlags): Promise<void> {
  if (!admitToDelivery(machine)) return;
  note(`Updating ${machine.name}, so that it has the new host as a seed.`);
  const failure = await prepareAndJoin(
    { machine, file: await joinBundleFor(fleet, fleet.read(), machine, false) },
    sshUser,
  );
  if (failure === undefined) return;
  note(failure.message);
  noteMissingSeed(machine);
}

function noteMissingSeed({ cluster, name }: FleetHost): void {
  const where = clusterFlag(cluster);
  note(
    `${name} needs the new host as a seed, to find its cluster if it loses its disk. Run \`patina fleet renew ${where}\`, and install the new join bundle on ${name}.`,
  );
}

function noteMove(before: FleetHost, after: FleetHost, { machines }: FleetPlan): void {
  const hasMoved = before.address !== after.address || !isDeepStrictEqual(portsOf(before), portsOf(after));
  if (!hasMoved || machines.length === 1) return;
  note(
    `Other hosts may list the former address or ports of ${after.name}. Once it has joined, update their join bundles: patina fleet renew --ssh`,
  );
}

function noteUndeliveredMove(before: FleetHost, after: FleetHost): void {
  const { api } = portsOf(after);
  if (before.address === after.address && portsOf(before).api === api) return;
  note(
    `Commands now look for ${after.name} on port ${api} of ${after.address}, so \`patina status\` may report an outage until it has joined there.`,
  );
}

function checkAddressAndName(address: string, name: string): void {
  if (canonicalHost(address) === undefined || address.startsWith("["))
    throw new AppError("bad-request", `--address ${address}: must be a name or an address without a port`);
  if (!MACHINE_NAME.test(name))
    throw new AppError("bad-request", `${name}: must be up to 63 letters, digits, dots or dashes`);
}

function noteMissingRouters({ standalone, machines }: FleetPlan): void {
  if (standalone === true || machines.some(({ cluster }) => cluster === GLOBAL_CLUSTER)) return;
  note(
    "The fleet has no routers yet. Add them and run `patina fleet renew`, or declare a single region with `patina fleet init --standalone`.",
  );
}

function noteFirstRouter({ standalone, machines }: FleetPlan): void {
  const hasOnlyWorkers = machines.length > 0 && machines.every(({ cluster }) => cluster !== GLOBAL_CLUSTER);
  if (standalone !== true && !hasOnlyWorkers) return;
  const state = standalone === true ? "The fleet is no longer standalone." : "No worker is configured for this router.";
  note(`${state} Once all routers have joined, update the workers' join bundles: patina fleet renew --ssh`);
}

function noteStoreOfNewCluster({ checkpoints, own_stores: own, machines }: FleetPlan, cluster: string): void {
  if (own?.[cluster] !== undefined || machines.some((host) => host.cluster === cluster)) return;
  const where = clusterFlag(cluster);
  if (checkpoints === undefined && own !== undefined)
    note(
      `${cluster} has no checkpoint store. To give it one, run \`patina fleet set-store URL ${where} --credentials FILE\`.`,
    );
  if (checkpoints !== undefined && machines.some((host) => own?.[host.cluster] === undefined))
    note(
      `${cluster} shares its checkpoint store with other clusters. \`patina fleet move-store URL ${where} --credentials FILE\` separates it.`,
    );
}

function printSavedBundle({ cluster, name, address }: FleetHost, out: string): void {
  process.stdout.write(`${address} ${out}\n`);
  note(
    `${out} is the join bundle for ${name} of ${cluster}. It contains a private key, so copy it securely to ${address}, and delete it after use.`,
  );
  note(pc.dim(`  patina join ${out}     # on ${address}`));
}
