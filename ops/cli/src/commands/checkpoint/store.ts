/**
 * Implements the commands that set up a checkpoint store: `patina checkpoint doctor`, `policy`, `share` and `adopt`.
 */
import { join } from "node:path";
import { openStore, PLAINTEXT } from "@patina/backup";
import { AppError, EXIT, messageOf } from "@patina/base";
import {
  accessPolicy,
  claimStore,
  directoryOf,
  type Examination,
  examineStore,
  findSettings,
  listCheckpoints,
  type ObjectStore,
  openObjectStore,
  type Probe,
  shareDirectory,
  type ShareReport,
  STORE_ROLES,
  type StoreRole,
} from "@patina/checkpoint";
import { shellWord } from "@patina/health";
import { type FleetDir, groupIdOf } from "@patina/provisioning";
import { newDbId, systemNow } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { readCaFingerprints } from "../../contexts/claimant.ts";
import { locateNamedStore } from "../../contexts/named-store.ts";
import { withCommon } from "../../options/options.ts";
import { outputOption } from "../../options/output-option.ts";
import { passRegionTo, withRegion } from "../../options/region-option.ts";
import { note, type OutputFormat, print, printJson, renderTable } from "../../output.ts";
import { type ClusterFlags, type SelectedStore, selectStore, selectStores } from "./clusters.ts";
import { probeOtherStores } from "./other-stores.ts";

export function addCheckpointDoctor(checkpoint: Command): void {
  withCommon(checkpoint.command("doctor"))
    .description("test whether an object store can hold checkpoints, and is separate from the fleet's other stores")
    .argument("[url]", "s3://bucket/prefix?… or file:///directory (default: the fleet's stores)")
    .option("--region <region>", "test this region's store")
    .option("--global", "test the global tier's store")
    .action(async (url: string | undefined, flags: ClusterFlags) => {
      // The JSON output describes a single store.
      const stores = flags.output === "json" ? [await selectStore(url, flags)] : await selectStores(url, flags);
      for (const selected of stores) {
        const whose = selected.credentials === undefined ? "your" : "its saved";
        if (url === undefined)
          note(`Testing ${selected.store} from this host, with ${whose} credentials. An agent's access may differ.`);
        await examine(selected, flags);
      }
    });
}

/** If the store is unusable, this also looks for URL settings with which it works. */
async function examine(
  { store: url, credentials, clusters, fleet }: SelectedStore,
  { output, fleet: named }: ClusterFlags,
): Promise<void> {
  const wallMs = (): number => systemNow().wallMs;
  // The S3 client must not wait for an outage to end, because this command should report the outage.
  const open = (at: string): ObjectStore => openObjectStore(at, { wallMs, credentials, s3Limits: { outageMs: 0 } });
  const options = { wallMs, nonce: newDbId(), clusters };
  const alone = await examineStore(open(url), options);
  const compared = fleet === undefined ? [] : await probeOtherStores(fleet, url, named);
  const examination = { ...alone, probes: [...alone.probes, ...compared] };
  const withOtherSettings = examination.level === "unusable" ? await findSettings(url, open, options) : undefined;
  print(output, { ...examination, ...(withOtherSettings && { otherSettings: withOtherSettings }) }, () =>
    withOtherSettings === undefined
      ? tableOf(examination)
      : `${tableOf(examination)}\nWith other settings:\n${tableOf(withOtherSettings)}`,
  );
  if (examination.level === "unusable") process.exitCode = EXIT.findings;
}

const COLOURS: Record<Probe["verdict"], (text: string) => string> = { good: pc.green, advice: pc.yellow, bad: pc.red };

const LEVELS: Record<Examination["level"], string> = {
  "create-only": pc.green("fully usable: it supports create-only writes"),
  "rendezvous-only": pc.yellow("usable, with one restore at a time, because it lacks create-only writes"),
  unusable: pc.red("unusable: keep no checkpoints there"),
};

function tableOf({ store, level, probes }: Examination): string {
  const rows = probes.map(({ question, verdict, found }) => [question, COLOURS[verdict](verdict), found]);
  return `${renderTable(["probe", "verdict", "found"], rows)}${store} is ${LEVELS[level]}\n`;
}

interface PolicyFlags extends ClusterFlags {
  readonly role: StoreRole;
  readonly principal?: string;
}

export function addCheckpointPolicy(checkpoint: Command): void {
  withCommon(checkpoint.command("policy"))
    .description("print the S3 policy that limits a user or role to one store, as JSON")
    .argument("[url]", "s3://bucket/prefix?… (default: the fleet's store)")
    .option("--region <region>", "print the policy for this region's store")
    .option("--global", "print the policy for the global tier's store")
    .addOption(
      new Option("--role <role>", "a writer cannot delete, and a pruner cannot write checkpoints")
        .choices(STORE_ROLES)
        .default("full"),
    )
    .option("--principal <arn>", "name this user or role in the policy, so that you can attach it to the bucket")
    .action(async (url: string | undefined, flags: PolicyFlags) => {
      const { store, clusters } = await selectStore(url, flags);
      printJson(accessPolicy(store, flags.role, flags.principal), 2);
      if (clusters.length > 1)
        note(
          `${clusters.join(", ")} share this store, so the policy covers all of them. To separate them, see ops/guide/operate/backups.md#a-store-for-each-cluster`,
        );
    });
}

export function addCheckpointShare(checkpoint: Command): void {
  checkpoint
    .command("share")
    .description(
      "give a Unix group read and write access to a store's directory, and deny it to other users (run as root)",
    )
    .argument("<url>", "the checkpoint store, as file:///directory")
    .requiredOption("--group <group>", "the name or id of the group that agents and operators are members of")
    .addOption(outputOption())
    .action(share);
}

/** Agents and operators run as different Unix users, but all need to read and write the store. */
async function share(url: string, { group, output }: { group: string; output: OutputFormat }): Promise<void> {
  const directory = directoryOf(url);
  const gid = groupIdOf(group);
  const sharing = await shareDirectory(directory, gid);
  print(output, { directory, gid, ...sharing }, () => sharingText(directory, gid, sharing));
  if (sharing.skipped.length > 0) process.exitCode = EXIT.findings;
}

function sharingText(directory: string, gid: number, { changed, skipped }: ShareReport): string {
  const lines = skipped.map(({ path, reason }) => `skipped ${path}: it is ${reason}\n`);
  const entries = changed === 1 ? "1 entry was" : `${changed} entries were`;
  return `${lines.join("")}${directory} is shared with the group ${gid}; ${entries} changed\n`;
}

export function addCheckpointAdopt(checkpoint: Command): void {
  withRegion(checkpoint.command("adopt"), { orGlobal: true })
    .description("let a fleet with a new CA write to the checkpoint store of the fleet that it replaces")
    .argument("<url>", "the URL of the checkpoint store")
    .option("--ca <file>", "the cluster's CA certificate, such as patina-fleet/authorities/CLUSTER/ca.crt")
    .addOption(
      new Option("--plaintext", "adopt the store for a cluster that runs without certificates").conflicts("ca"),
    )
    .addOption(
      new Option("--key-file <file>", "the key file, if the store is signed or encrypted").env(
        "PATINA_CHECKPOINT_KEY_FILE",
      ),
    )
    .action(passRegionTo(adopt));
}

/**
 * Hands a cluster's checkpoints over to a rebuilt fleet. An object store records the CAs and node ids of the cluster
 * that owns the backups, so that another fleet cannot overwrite them by mistake. If an operator loses both the hosts
 * and the CA of `iad`, and sets it up again, the new `iad` looks like such a stranger. This command records its new CA
 * as the owner.
 */
async function adopt(
  cluster: string,
  url: string,
  { ca, plaintext, keyFile }: { ca?: string; plaintext?: boolean; keyFile?: string },
): Promise<void> {
  const newOwner = plaintext === true ? PLAINTEXT : { authorities: readCaFingerprints(ca ?? ""), nodes: [] };
  const isCaFileMissing = newOwner.authorities.length === 0;
  if (isCaFileMissing) {
    throw new AppError("bad-request", ca === undefined ? "--ca is missing" : `--ca: there is no file ${ca}`, {
      hint: `Pass the cluster's CA certificate, such as patina-fleet/authorities/${cluster}/ca.crt.`,
    });
  }
  const objects = await openStore(await locateNamedStore(url, cluster, { keyFile }));
  // This comes first, so that an interruption cannot leave a fleet that owns the checkpoints and prunes them.
  if (ca !== undefined && (await listCheckpoints(objects, cluster)).length > 0)
    await continueFormerFleet(cluster, ca, objects.url);
  const overridesFormerOwner = true;
  await claimStore(objects, cluster, newOwner, overridesFormerOwner);
  note(
    `This fleet may now write the checkpoints of ${cluster} in ${objects.url}. Make sure that no agent of the former fleet still uses them.`,
  );
}

/** Records in the fleet directory with this CA that its fleet replaces the one whose checkpoints are in `store`. */
async function continueFormerFleet(cluster: string, caFile: string, store: string): Promise<void> {
  let fleet: FleetDir;
  try {
    fleet = await fleetDirWith(cluster, caFile);
    suspendDefaultRetention(fleet);
  } catch (thrown) {
    return warnOfPruning(messageOf(thrown));
  }
  await (await import("../fleet/cluster-stores.ts")).followAdoptedStore(fleet, store);
}

async function fleetDirWith(cluster: string, caFile: string): Promise<FleetDir> {
  const { FleetDir: Directory } = await import("../../contexts/provisioning.ts");
  const { PATINA_FLEET_DIR = "patina-fleet" } = process.env;
  const adopted = readCaFingerprints(caFile);
  // A fleet directory has the CA as authorities/CLUSTER/ca.crt and as operator/CLUSTER.ca.crt.
  const fleet = [join(caFile, "../../.."), join(caFile, "../.."), PATINA_FLEET_DIR]
    .map((dir) => new Directory(dir))
    .find((it) => readCaFingerprints(join(it.authorityDir(cluster), "ca.crt")).some((ca) => adopted.includes(ca)));
  if (fleet !== undefined) return fleet;
  throw new AppError("fleet-unknown", "no fleet directory with this CA was found");
}

/**
 * Turns pruning off, unless the operator has chosen a retention. The former fleet may have kept every checkpoint, and
 * the default policy would delete most of them.
 */
function suspendDefaultRetention(fleet: FleetDir): void {
  const plan = fleet.read();
  if (plan.retention !== undefined) return;
  fleet.write({ ...plan, retention: "none" });
  const dir = shellWord(fleet.dir);
  note(
    `The fleet now keeps all checkpoints. To prune them again, run \`patina fleet init --retention standard --dir ${dir}\`, and renew the join bundles.`,
  );
  if (plan.machines.length > 0)
    note(
      `warning: the existing join bundles still prune. Replace them before their agents start: \`patina fleet renew --ssh --dir ${dir}\`.`,
    );
}

function warnOfPruning(reason: string): void {
  note(
    `warning: pruning was not turned off: ${reason}. To keep all checkpoints, run \`patina fleet init --retention none\` before you add hosts.`,
  );
}
