/**
 * Implements `patina checkpoint adopt`, which records a fleet as the new owner of a cluster's checkpoints in an object
 * store. A fleet normally proves that it owns its checkpoints by its CA or by one of its members. This command is for a
 * fleet that was set up again after losing both.
 */
import { AppError } from "@patina/base";
import { claimStore } from "@patina/checkpoint";
import { openStore, PLAINTEXT } from "@patina/backup";
import { type Command, Option } from "commander";
import { authoritiesIn } from "../contexts/claimant.js";
import { note } from "../output.js";
import { inRegion, withRegion } from "./region-option.js";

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
    .action(inRegion(adopt));
}

async function adopt(
  cluster: string,
  url: string,
  { ca, plaintext, keyFile }: { ca?: string; plaintext?: boolean; keyFile?: string },
): Promise<void> {
  // A claimant is a fleet's evidence of ownership. `authoritiesIn` returns no CAs if the file does not exist.
  const claimant = plaintext === true ? PLAINTEXT : { authorities: authoritiesIn(ca ?? ""), nodes: [] };
  if (claimant.authorities.length === 0) {
    throw new AppError("bad-request", ca === undefined ? "--ca is missing" : `--ca: there is no file ${ca}`, {
      hint: `Pass the cluster's CA certificate, such as patina-fleet/authorities/${cluster}/ca.crt.`,
    });
  }
  const objects = await openStore({ store: url, keyFile });
  // The last argument forces the claim, even though the store's records name another owner.
  await claimStore(objects, cluster, claimant, true);
  note(
    `This fleet may now write the checkpoints of ${cluster} in ${objects.url}. Make sure that no agent of the former fleet still uses them.`,
  );
}
