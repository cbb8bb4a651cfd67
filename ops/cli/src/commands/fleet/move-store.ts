/**
 * Implements `patina fleet move-store`, which moves a running fleet's checkpoints to another object store:
 *
 * 1. Choose the key that signs or encrypts the new store, if any.
 * 2. Copy the checkpoints, and then record the new store and its key in the operator's fleet directory.
 * 3. Switch the running agents to the new store.
 * 4. Create new join bundles, so that the hosts' configuration files name the new store too.
 *
 * With `--region` or `--global`, one cluster moves to a store of its own. Otherwise, the clusters of the shared store
 * move together, or the stores below the fleet's URL move one after the other.
 *
 * An interrupted move continues when the command is run again. Nothing is deleted in the former store.
 */
import { AppError, EXIT } from "@patina/base";
import { clusterStoreUrl, type Copied, type KeyRing, openObjectStore, readKeyRing } from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER, isSameStore, useCaller, withOnlyClusters } from "@patina/operator";
import { assertSeparateStore, clustersBelow, FleetDir, type FleetPlan, hasOnlyOwnStores } from "@patina/provisioning";
import { copyAndCommitMove, type StoreAccess, switchAgents } from "@patina/restore";
import type { Command } from "commander";
import { pc } from "../../colours.ts";
import { storeOwnershipEvidence } from "../../contexts/claimant.ts";
import { usesSavedCredentials } from "../../contexts/directory-store.ts";
import { withAuditLogging, CommandAuditEvent } from "../../operations/operation.ts";
import { withJoinBundleOptions } from "../../options/dir-option.ts";
import { counted, note } from "../../output.ts";
import { type BundleFlags, distributeBundles } from "./delivery.ts";
import {
  forgetAbandonedSharedStore,
  type OwnStoreFlags,
  prepareOwnStoreForMove,
  withOwnStoreOptions,
} from "./own-store.ts";
import { assertNoneCompromised } from "./revoked-neighbour.ts";
import { remindToBackUpSettings } from "./settings.ts";
import { prepareKeyForMove, remindToBackUpKey, requestOf } from "./store-key.ts";

/** A progress line is printed each time this many records have been copied. */
const PROGRESS_EVERY = 1000;
/** The maximum number of damaged objects to name. The rest are only counted. */
const NAMED_MAX = 5;

type MoveFlags = BundleFlags & OwnStoreFlags & { readonly force?: boolean };

export function addMoveStore(fleet: Command): void {
  withAuditLogging(
    withOwnStoreOptions(
      withJoinBundleOptions(fleet.command("move-store")),
      "move only this region, to its own store with a new key",
    ),
  )
    .description(
      "move the running fleet, or one cluster, to another checkpoint store or key; run it again if it is interrupted",
    )
    .argument("<url>", "the new store: an empty bucket, prefix or directory")
    .option("--force", "continue even if hosts that may be running are unreachable")
    .action(async (url: string, flags: MoveFlags) => {
      if (flags.region === undefined && flags.credentials !== undefined)
        throw new AppError("bad-request", "--credentials and --no-credentials are for one cluster's own store", {
          hint: "Add --region REGION or --global. For the shared store, select credentials with profile= in its URL.",
        });
      const dir = new FleetDir(flags.dir);
      const plan = dir.read(flags.region);
      assertSeparateStore(plan, openObjectStore(url).url, flags.region);
      const below = flags.region === undefined ? clustersMovingWithUrl(plan, url, flags) : [];
      if (flags.region === undefined && below.length === 0) assertSharedStoreInUse(plan);
      const isMoving = (cluster: string): boolean => below.includes(cluster) || isInMovingStore(plan, flags, cluster);
      assertNoneCompromised(plan.machines.filter((host) => isMoving(host.cluster)));
      const agents = withOnlyClusters(dir.agents(), isMoving);
      useCaller(agents, process.env);
      // The audit event is recorded in the global tier, or in the first region if no routers move.
      const [auditCluster = GLOBAL_CLUSTER] = agents.global.length === 0 ? Object.keys(agents.regions) : [];
      const event = new CommandAuditEvent(agents, auditCluster, "move-store", `to ${openObjectStore(url).url}`);
      await event.begin("Nothing was deleted in either store. Run the command again to continue the move.");
      await event.runAndRecordOutcome(async () => {
        if (below.length > 0) await moveClusterStores(dir, below, url, flags);
        else await moveStore(dir, agents, url, flags);
        remindToBackUpSettings();
        noteNextSteps(flags.region);
        await distributeBundles(
          dir,
          dir.read().machines.filter((host) => isMoving(host.cluster)),
          flags,
        );
      });
    });
}

function assertSharedStoreInUse(plan: FleetPlan): void {
  if (plan.own_stores === undefined || (plan.checkpoints !== undefined && !hasOnlyOwnStores(plan))) return;
  throw new AppError("bad-request", "no cluster uses a shared store, and separate stores cannot be merged", {
    hint: "Move one cluster at a time, with --region or --global.",
  });
}

function isInMovingStore({ own_stores: own }: FleetPlan, { region: alone }: MoveFlags, cluster: string): boolean {
  return alone === undefined ? own?.[cluster] === undefined : cluster === alone;
}

/** Includes the clusters that an interrupted run has already moved below `url`. */
function clustersMovingWithUrl(plan: FleetPlan, url: string, { checkpointKey }: MoveFlags): string[] {
  const clusters = [...new Set([...clustersBelow(plan, url), ...clustersBelow(plan)])];
  if (clusters.length === 0 || checkpointKey === undefined) return clusters;
  throw new AppError("bad-request", "each cluster of this fleet has its own key, so --checkpoint-key cannot apply", {
    hint: "Generate new keys with --encrypt, or move one cluster with --region or --global.",
  });
}

/** The fleet's URL changes last, because it tells a repeated run which clusters still have to move. */
async function moveClusterStores(dir: FleetDir, clusters: string[], url: string, flags: MoveFlags): Promise<void> {
  const { own_stores: own = {}, cluster_stores: stores } = dir.read();
  noteOwnStores(Object.keys(own).filter((it) => !clusters.includes(it)));
  for (const cluster of clusters) {
    const agents = withOnlyClusters(dir.agents(), (it) => it === cluster);
    await moveStore(dir, agents, clusterStoreUrl(url, cluster), { ...flags, region: cluster, fleetUrl: url });
  }
  const request = requestOf(flags);
  const mode = request.kind === "generate" ? request.mode : (stores?.mode ?? "encrypted");
  dir.write({ ...dir.read(), cluster_stores: { url, mode } });
}

function noteOwnStores(clusters: readonly string[]): void {
  if (clusters.length > 0) note(`These clusters keep their own stores: ${clusters.join(", ")}.`);
}

/** `fleet` has only the agents that move. `fleetUrl` is set if this is one step in the move to that URL. */
async function moveStore(
  dir: FleetDir,
  fleet: Fleet,
  url: string,
  { fleetUrl, ...flags }: MoveFlags & { readonly fleetUrl?: string },
): Promise<void> {
  const { region: cluster } = flags;
  const plan = dir.read();
  const from = await currentStore(dir, cluster);
  const store = openObjectStore(url).url; // The URL in its normalised form.
  // The directory already names the new store if an earlier run got past the copying.
  const isAlreadyCopied = openObjectStore(from.url).url === store;
  if (!isAlreadyCopied && isSameStore(from.url, url)) {
    const command =
      cluster === undefined || fleetUrl !== undefined
        ? `patina fleet init --checkpoints '${fleetUrl ?? url}'`
        : `patina fleet set-store '${url}' --region ${cluster}`;
    throw new AppError("store-differs", `${store} is the fleet's current store with different parameters`, {
      hint: `To change them, run \`${command}\` and \`patina fleet renew\`. A move needs an empty bucket or prefix.`,
    });
  }

  const progress = { currentKey: from.ring, isAlreadyCopied };
  const to =
    cluster === undefined
      ? { url: isAlreadyCopied ? from.url : url, ring: await prepareKeyForMove(dir, store, flags, progress) }
      : {
          ring: await prepareOwnStoreForMove(
            dir,
            { cluster, store, isWithFleet: fleetUrl !== undefined },
            flags,
            progress,
          ),
          ...ownAccess(dir, cluster, store),
        };
  const separate = Object.keys(plan.own_stores ?? {}).filter((it) => it !== cluster);
  if (cluster === undefined) noteOwnStores(separate);
  if (!isAlreadyCopied) {
    const copied = await copyAndCommitMove({
      fleet,
      cluster,
      separate,
      from,
      to,
      retired: plan.retired,
      claimantOf: (it) => storeOwnershipEvidence(fleet, it),
      isForced: flags.force === true,
      say: (message) => note(pc.dim(message)),
      onProgress: noteProgress,
    });
    if (copied !== undefined) noteCopied(copied);
    if (cluster === undefined) dir.write({ ...dir.read(), checkpoints: url });
  }
  if (cluster === undefined) dir.adoptKey(store);
  else dir.adoptOwnStore(cluster, store);

  note(pc.dim("switching the agents"));
  reportSwitch(store, cluster, await switchAgents(fleet, to, cluster));
  if (to.ring !== undefined) remindToBackUpKey(cluster === undefined ? dir : dir.secretsOf(cluster));
  // A repeated run no longer knows which store the cluster has left.
  if (cluster !== undefined && (isAlreadyCopied || plan.own_stores?.[cluster] === undefined))
    leaveSharedStore(dir, cluster);
}

/** Returns the store that the fleet directory names for a cluster, or the shared store. */
async function currentStore(dir: FleetDir, cluster: string | undefined): Promise<StoreAccess> {
  const { checkpoints: shared, own_stores: ownStores } = dir.read();
  const own = cluster === undefined ? undefined : ownStores?.[cluster];
  if (cluster !== undefined && own !== undefined)
    return { ...ownAccess(dir, cluster, own), ring: dir.secretsOf(cluster).key(own) };
  if (shared !== undefined) return { url: shared, ring: dir.keys.readCurrent() ?? (await keyFromEnvironment()) };
  const command =
    cluster === undefined ? "patina fleet init --checkpoints URL" : `patina fleet set-store URL --region ${cluster}`;
  throw new AppError("config-invalid", `${cluster ?? "the fleet"} in ${dir.dir} has no checkpoint store`, {
    hint: `Name one with \`${command}\`, then run \`patina fleet renew\`.`,
  });
}

function ownAccess(dir: FleetDir, cluster: string, url: string): Omit<StoreAccess, "ring"> {
  const saved = dir.secretsOf(cluster).credentials(url);
  return { url, credentials: usesSavedCredentials() ? saved : undefined, agentCredentials: saved };
}

function leaveSharedStore(dir: FleetDir, cluster: string): void {
  const { checkpoints: shared } = dir.read();
  if (shared === undefined) return;
  note(
    `If ${cluster} has ever used ${shared}, replace that store's credentials after this move, because a copy from a host of ${cluster} still opens it. The other clusters can also read what remains there under v1/${cluster}/. ops/guide/operate/backups.md#moving-one-cluster-to-its-own-store has the steps.`,
  );
  forgetAbandonedSharedStore(dir);
}

function noteNextSteps(cluster: string | undefined): void {
  note(
    "Keep the former store, without expiry rules, until `patina status` stops warning about hosts that are configured with it.",
  );
  if (cluster !== GLOBAL_CLUSTER)
    note(
      `Signers do not hand out credentials. If the store's credentials have changed, first put them into /etc/patina/${cluster ?? "REGION"}.env on enrolled hosts, and into your autoscaler's launch template. Once the signers have their new bundles, run \`patina join URL\` again on enrolled hosts.`,
    );
  note(
    "Install the new join bundles. A host needs its bundle to recover from a lost disk, and a signer to enrol hosts:",
  );
}

/** Fleets that an earlier release set up keep their key file outside the fleet directory. */
async function keyFromEnvironment(): Promise<KeyRing | undefined> {
  const file = process.env["PATINA_CHECKPOINT_KEY_FILE"];
  return file === undefined ? undefined : readKeyRing(file);
}

function noteProgress(done: number, total: number): void {
  if (done % PROGRESS_EVERY === 0) note(pc.dim(`${done} of ${total} records`));
}

function reportSwitch(
  store: string,
  cluster: string | undefined,
  { switched, left: unswitched }: Awaited<ReturnType<typeof switchAgents>>,
): void {
  const subject = cluster === undefined ? "The fleet's store" : `The store of ${cluster}`;
  note(`${subject} is ${store}; ${counted(switched, "agent")} switched. Nothing was deleted in the former one.`);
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
