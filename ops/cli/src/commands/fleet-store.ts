/**
 * Implements `patina fleet move-store`, which moves a running fleet's checkpoints (backups) to another object store:
 *
 * 1. Choose the key that signs or encrypts the new store, if any.
 * 2. Copy the checkpoints, and then record the new store and its key in the operator's fleet directory.
 * 3. Switch the running agents to the new store.
 * 4. Create new join bundles, so that the hosts' configuration files name the new store too.
 *
 * An interrupted move continues when the command is run again. Nothing is deleted in the former store.
 */
import { AppError, EXIT } from "@patina/base";
import { type Copied, type KeyRing, openObjectStore, readKeyRing } from "@patina/checkpoint";
import { GLOBAL_CLUSTER, isSameStore, useCaller } from "@patina/operator";
import { FleetDir } from "@patina/provisioning";
import { copyAndCommitMove, switchAgents } from "@patina/restore";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { storeOwnershipEvidence } from "../contexts/claimant.js";
import { withAuditLogging, CommandAuditEvent } from "../operations/operation.js";
import { counted, note } from "../output.js";
import { withJoinBundleOptions } from "./dir-option.js";
import { type BundleFlags, distributeBundles } from "./fleet-delivery.js";
import { type KeyFlags, withKeyOptions, prepareKeyForMove, remindToBackUpKey } from "./fleet-store-key.js";

/** A progress line is printed each time this many records have been copied. */
const PROGRESS_EVERY = 1000;
/** The maximum number of damaged objects to name. The rest are only counted. */
const NAMED_MAX = 5;

type MoveFlags = BundleFlags & KeyFlags & { readonly force?: boolean };

export function addMoveStore(fleet: Command): void {
  withAuditLogging(withKeyOptions(withJoinBundleOptions(fleet.command("move-store"))))
    .description(
      "move the running fleet to another checkpoint store, optionally with a new key; run it again if it is interrupted",
    )
    .argument("<url>", "the new store: an empty bucket, prefix or directory")
    .option("--force", "continue even if hosts that may be running are unreachable")
    .action(async (url: string, flags: MoveFlags) => {
      const agents = new FleetDir(flags.dir).agents();
      useCaller(agents, process.env); // From here on, API requests carry the operator's credentials.
      // The audit event is recorded in the global tier, or in the first region if the fleet has no routers.
      const [auditCluster = GLOBAL_CLUSTER] = agents.global.length === 0 ? Object.keys(agents.regions) : [];
      const event = new CommandAuditEvent(agents, auditCluster, "move-store", `to ${openObjectStore(url).url}`);
      await event.begin("Nothing was deleted in either store. Run the command again to continue the move.");
      await event.runAndRecordOutcome(async () => moveStore(url, flags));
    });
}

async function moveStore(url: string, flags: MoveFlags): Promise<void> {
  const dir = new FleetDir(flags.dir);
  const { checkpoints: recordedUrl, retired: retiredRegions } = dir.read();
  if (recordedUrl === undefined) {
    throw new AppError("config-invalid", `the fleet in ${flags.dir} has no checkpoint store`, {
      hint: "Name one with `patina fleet init --checkpoints URL`, then run `patina fleet renew`.",
    });
  }
  const fleet = dir.agents();
  const store = openObjectStore(url).url; // The URL in its normalised form.
  const currentKey = dir.keys.readCurrent() ?? (await keyFromEnvironment());
  // The directory already names the new store if an earlier run got past the copying.
  const isAlreadyCopied = openObjectStore(recordedUrl).url === store;
  if (!isAlreadyCopied && isSameStore(recordedUrl, url)) {
    throw new AppError("store-differs", `${store} is the fleet's current store with different parameters`, {
      hint: `To change them, run \`patina fleet init --checkpoints '${url}'\` and \`patina fleet renew\`. A move needs an empty bucket or prefix.`,
    });
  }

  const newKey = await prepareKeyForMove(dir, store, flags, { currentKey, isAlreadyCopied });
  const destination = { url: isAlreadyCopied ? recordedUrl : url, ring: newKey };
  if (!isAlreadyCopied) {
    const copied = await copyAndCommitMove({
      fleet,
      from: { url: recordedUrl, ring: currentKey },
      to: destination,
      retired: retiredRegions,
      claimantOf: (cluster) => storeOwnershipEvidence(fleet, cluster),
      isForced: flags.force === true,
      say: (message) => note(pc.dim(message)),
      onProgress: noteProgress,
    });
    if (copied !== undefined) noteCopied(copied);
    dir.write({ ...dir.read(), checkpoints: url });
  }
  // The key that was prepared for the new store now becomes the fleet's current key.
  dir.adoptKey(store);

  note(pc.dim("switching the agents"));
  reportSwitch(store, await switchAgents(fleet, destination));
  if (newKey !== undefined) remindToBackUpKey(dir);
  note(
    "Keep the former store, without expiry rules, until `patina status` stops warning about hosts that are configured with it. Enrolled hosts have to join again.",
  );

  note(
    "Install the new join bundles. A host needs its bundle to recover from a lost disk, and a signer to enrol hosts:",
  );
  await distributeBundles(dir, dir.read().machines, flags);
}

/** Fleets that an earlier release set up keep their key file outside the fleet directory. */
async function keyFromEnvironment(): Promise<KeyRing | undefined> {
  const file = process.env["PATINA_CHECKPOINT_KEY_FILE"];
  return file === undefined ? undefined : readKeyRing(file);
}

function noteProgress(done: number, total: number): void {
  if (done % PROGRESS_EVERY === 0) note(pc.dim(`${done} of ${total} records`));
}

function reportSwitch(store: string, { switched, left: unswitched }: Awaited<ReturnType<typeof switchAgents>>): void {
  note(`The fleet's store is ${store}; ${counted(switched, "agent")} switched. Nothing was deleted in the former one.`);
  for (const { name, reason } of unswitched) note(`${name} has not switched: ${reason}`);
  if (unswitched.length > 0)
    note("These hosts take no checkpoints until they install their new join bundles, or you run this command again.");
  if (unswitched.some(({ isRunning }) => isRunning)) process.exitCode = EXIT.findings;
}

function noteCopied({ checkpoints, bytes, findings }: Copied): void {
  note(`Copied and read back ${counted(checkpoints, "checkpoint")}, ${bytes} bytes.`);
  if (findings.length === 0) return;
  const named = findings.slice(0, NAMED_MAX).map(({ object, problem }) => `${object} (${problem})`);
  note(
    `The former store could not supply ${counted(findings.length, "object")}, so older checkpoints lack them in both stores: ${named.join(", ")}`,
  );
}
