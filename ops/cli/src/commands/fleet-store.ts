/**
 * Implements `patina fleet move-store`, which moves a running fleet to another checkpoint store. It copies the
 * checkpoints, updates the fleet directory, switches the agents, and creates new join bundles. An interrupted move
 * continues when the command is run again. This file also defines the options with which this command and `fleet init`
 * select the store's key.
 *
 * A key ring's `names` field does not change when its keys are rotated, so it is used to tell whether two rings are
 * versions of the same key file.
 */
import { AppError, EXIT } from "@patina/base";
import { type Copied, type KeyRing, newKeyRing, openObjectStore, readKeyRing } from "@patina/checkpoint";
import { GLOBAL_CLUSTER, isSameStore, useCaller } from "@patina/operator";
import { FleetDir } from "@patina/provisioning";
import { fillNewStore, switchAgents } from "@patina/restore";
import { newBytes } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { operatorClaimant } from "../contexts/claimant.js";
import { recorded, ReportedEvent } from "../operations/operation.js";
import { counted, note } from "../output.js";
import { withJoinBundleOptions } from "./dir-option.js";
import { type BundleFlags, distributeBundles } from "./fleet-delivery.js";

/** A progress line is printed each time this many records have been copied. */
const PROGRESS_EVERY = 1000;
/** The maximum number of damaged objects to name. The rest are only counted. */
const NAMED_MAX = 5;

export interface KeyFlags {
  readonly encrypt?: boolean;
  readonly sign?: boolean;
  readonly checkpointKey?: string;
}

type MoveFlags = BundleFlags & KeyFlags & { readonly force?: boolean };

export function withKeyOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--encrypt", "generate a key, and encrypt checkpoints with it").conflicts(["sign", "checkpointKey"]),
    )
    .addOption(
      new Option("--sign", "generate a key, and sign checkpoints without encrypting them").conflicts("checkpointKey"),
    )
    .option("--checkpoint-key <file>", "use an existing key file from `patina checkpoint keygen`");
}

/**
 * Returns the key that the flags select, if any. `existing` is a key from an earlier run, which is reused if it has the
 * requested mode.
 */
export async function chosenKey(
  { encrypt, sign, checkpointKey }: KeyFlags,
  existing: KeyRing | undefined,
): Promise<KeyRing | undefined> {
  if (checkpointKey !== undefined) return readKeyRing(checkpointKey);
  if (encrypt !== true && sign !== true) return undefined;
  const mode = encrypt === true ? "encrypted" : "signed";
  return existing?.mode === mode ? existing : newKeyRing(mode, newBytes);
}

export function noteKeyBackup({ keys }: FleetDir): void {
  note(`${keys.path} is the only key to the checkpoints: keep a copy away from this workstation and from the store.`);
}

export function addMoveStore(fleet: Command): void {
  recorded(withKeyOptions(withJoinBundleOptions(fleet.command("move-store"))))
    .description(
      "move the running fleet to another checkpoint store, optionally with a new key; run it again if it is interrupted",
    )
    .argument("<url>", "the new store: an empty bucket, prefix or directory")
    .option("--force", "continue even if hosts that may be running are unreachable")
    .action(async (url: string, flags: MoveFlags) => {
      const agents = new FleetDir(flags.dir).agents();
      useCaller(agents, process.env);
      // The audit event is recorded in the global tier, or in the first region if the fleet has no routers.
      const [auditCluster = GLOBAL_CLUSTER] = agents.global.length === 0 ? Object.keys(agents.regions) : [];
      const event = new ReportedEvent(agents, auditCluster, "move-store", `to ${openObjectStore(url).url}`);
      await event.begin("Nothing was deleted in either store. Run the command again to continue the move.");
      await event.around(async () => moveStore(url, flags));
    });
}

async function moveStore(url: string, flags: MoveFlags): Promise<void> {
  const dir = new FleetDir(flags.dir);
  const { checkpoints: former, retired } = dir.read();
  if (former === undefined) {
    throw new AppError("config-invalid", `the fleet in ${flags.dir} has no checkpoint store`, {
      hint: "Name one with `patina fleet init --checkpoints URL`, then run `patina fleet renew`.",
    });
  }
  const fleet = dir.agents();
  const store = openObjectStore(url).url;
  // Fleets that an earlier release set up keep their key file outside the fleet directory.
  const keyFileFromEnv = process.env["PATINA_CHECKPOINT_KEY_FILE"];
  const present = dir.keys.present() ?? (keyFileFromEnv === undefined ? undefined : await readKeyRing(keyFileFromEnv));
  // The directory already names the new store if an earlier run got past the copying.
  const isThere = openObjectStore(former).url === store;
  if (!isThere && isSameStore(former, url)) {
    throw new AppError("store-differs", `${store} is the fleet's current store with different parameters`, {
      hint: `To change them, run \`patina fleet init --checkpoints '${url}'\` and \`patina fleet renew\`. A move needs an empty bucket or prefix.`,
    });
  }
  const ring = await keyFor(dir, store, flags, { present, isThere });
  const to = { url: isThere ? former : url, ring };
  if (!isThere) {
    const copied = await fillNewStore({
      fleet,
      from: { url: former, ring: present },
      to,
      retired,
      claimantOf: (cluster) => operatorClaimant(fleet, cluster),
      isForced: flags.force === true,
      say: (message) => note(pc.dim(message)),
      onProgress: (done, total) => done % PROGRESS_EVERY === 0 && note(pc.dim(`${done} of ${total} records`)),
    });
    if (copied !== undefined) noteCopied(copied);
    dir.write({ ...dir.read(), checkpoints: url });
  }
  // The key that was prepared for the new store now becomes the fleet's current key.
  dir.adoptKey(store);
  note(pc.dim("switching the agents"));
  const { switched, left } = await switchAgents(fleet, to);
  note(`The fleet's store is ${store}; ${counted(switched, "agent")} switched. Nothing was deleted in the former one.`);
  for (const { name, reason } of left) note(`${name} has not switched: ${reason}`);
  if (left.length > 0)
    note("These hosts take no checkpoints until they install their new join bundles, or you run this command again.");
  if (left.some(({ isRunning }) => isRunning)) process.exitCode = EXIT.findings;
  if (ring !== undefined) noteKeyBackup(dir);
  note(
    "Keep the former store, without expiry rules, until `patina status` stops warning about hosts that are configured with it. Enrolled hosts have to join again.",
  );
  note(
    "Install the new join bundles. A host needs its bundle to recover from a lost disk, and a signer to enrol hosts:",
  );
  await distributeBundles(dir, dir.read().machines, flags);
}

/**
 * Chooses the key for the new store, and saves it. Without a key option, this is the key that an earlier run prepared,
 * or else the fleet's current key, `present`. `isThere` means that the fleet directory already names the new store.
 */
async function keyFor(
  { keys }: FleetDir,
  store: string,
  flags: KeyFlags,
  { present, isThere }: { readonly present: KeyRing | undefined; readonly isThere: boolean },
): Promise<KeyRing | undefined> {
  const existing = keys.prepared(store) ?? (isThere ? present : undefined);
  const ring = (await chosenKey(flags, existing)) ?? existing ?? present;
  // Once a run has prepared a key or filled the store, the choice is final, even if it was to use no key.
  const isChoiceFinal = existing !== undefined || isThere;
  if (ring?.names !== existing?.names && isChoiceFinal) {
    throw new AppError("sealing-mismatch", `${store} has ${existing === undefined ? "no" : "another"} key already`, {
      hint: "Objects are never overwritten, so a different key needs an empty bucket or prefix. To continue with this store, omit the key option.",
    });
  }
  // Prefer the current key file, which may have been rotated since an earlier run copied it.
  const newest =
    ring !== undefined && flags.checkpointKey === undefined && ring.names === present?.names ? present : ring;
  if (newest !== undefined && !isThere) keys.prepare(store, newest);
  return newest;
}

function noteCopied({ checkpoints, bytes, findings }: Copied): void {
  note(`Copied and read back ${counted(checkpoints, "checkpoint")}, ${bytes} bytes.`);
  if (findings.length === 0) return;
  const named = findings.slice(0, NAMED_MAX).map(({ object, problem }) => `${object} (${problem})`);
  note(
    `The former store could not supply ${counted(findings.length, "object")}, so older checkpoints lack them in both stores: ${named.join(", ")}`,
  );
}
