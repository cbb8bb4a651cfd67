/**
 * Implements `patina checkpoint adopt`, which hands a cluster's backups (checkpoints) over to a rebuilt fleet.
 *
 * An object store records the CAs and node ids of the cluster that owns the backups, so that another fleet cannot
 * overwrite them by mistake. If an operator loses both the hosts and the CA of `iad`, and sets it up again, the new
 * `iad` looks like such a stranger. This command records its new CA as the owner.
 */
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { claimStore, listCheckpoints } from "@patina/checkpoint";
import { openStore, PLAINTEXT } from "@patina/backup";
import { shellWord } from "@patina/health";
import { type Command, Option } from "commander";
import { readCaFingerprints } from "../contexts/claimant.js";
import { withSavedSecrets } from "../contexts/directory-store.js";
import { note } from "../output.js";
import { passRegionTo, withRegion } from "./region-option.js";

export function addCheckpointAdopt(checkpoint: Command): void {
  // With `formerPlace`, the region is also accepted as an argument after the URL, instead of with `--region`.
  withRegion(checkpoint.command("adopt"), { orGlobal: true, formerPlace: 1 })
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

async function adopt(
  cluster: string,
  url: string,
  { ca, plaintext, keyFile }: { ca?: string; plaintext?: boolean; keyFile?: string },
): Promise<void> {
  // All fleets without TLS share the identity `PLAINTEXT`, which has a placeholder for a CA.
  const newOwner = plaintext === true ? PLAINTEXT : { authorities: readCaFingerprints(ca ?? ""), nodes: [] };
  const isCaFileMissing = newOwner.authorities.length === 0;
  if (isCaFileMissing) {
    throw new AppError("bad-request", ca === undefined ? "--ca is missing" : `--ca: there is no file ${ca}`, {
      hint: `Pass the cluster's CA certificate, such as patina-fleet/authorities/${cluster}/ca.crt.`,
    });
  }
  const objects = await openStore({ ...(await withSavedSecrets(url, { keyFile })), cluster });
  // This comes first, so that an interruption cannot leave a fleet that owns the checkpoints and prunes them.
  if (ca !== undefined && (await listCheckpoints(objects, cluster)).length > 0)
    await suspendDefaultRetention(cluster, ca).catch((thrown: unknown) => warnOfPruning(messageOf(thrown)));
  const overridesFormerOwner = true;
  await claimStore(objects, cluster, newOwner, overridesFormerOwner);
  note(
    `This fleet may now write the checkpoints of ${cluster} in ${objects.url}. Make sure that no agent of the former fleet still uses them.`,
  );
}

/**
 * Turns pruning off in the fleet directory that has this CA, unless the operator has chosen a retention. The former
 * fleet may have kept every checkpoint, and the default policy would delete most of them.
 */
async function suspendDefaultRetention(cluster: string, caFile: string): Promise<void> {
  // This large package is loaded on demand, because most commands do not need it.
  const { FleetDir } = await import("@patina/provisioning");
  const { PATINA_FLEET_DIR = "patina-fleet" } = process.env;
  const adopted = readCaFingerprints(caFile);
  // A fleet directory has the CA as authorities/CLUSTER/ca.crt and as operator/CLUSTER.ca.crt.
  const fleet = [join(caFile, "../../.."), join(caFile, "../.."), PATINA_FLEET_DIR]
    .map((dir) => new FleetDir(dir))
    .find((it) => readCaFingerprints(join(it.authorityDir(cluster), "ca.crt")).some((ca) => adopted.includes(ca)));
  if (fleet === undefined) return warnOfPruning("no fleet directory with this CA was found");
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
