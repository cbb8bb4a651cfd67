/**
 * Helps the `patina checkpoint` subcommands to select clusters, and to fetch the clusters' checkpoint notes. A note
 * records that a checkpoint was taken or tested. A cluster's members keep the notes outside the object store, so
 * comparing the notes with the store reveals lost checkpoints.
 */
import type { PatinaClient } from "@patina/api/client";
import type { StoreLocation } from "@patina/backup";
import { AppError, must } from "@patina/base";
import { enclosingUrl, type Manifest, readManifest } from "@patina/checkpoint";
import { type Answer, API } from "@patina/contract";
import { agentsOf, findRegionAgent, findRouter, type Fleet, GLOBAL_CLUSTER, isSameStore } from "@patina/operator";
import { namedStore, openFleetStore } from "@patina/restore";
import type { Command } from "commander";
import { type CommonOptions, loadFleetForReading, withCommon } from "../../options/options.ts";

export interface ClusterFlags extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
}

/** A record of the newest checkpoint of one level. A cluster has at most one note per level. */
interface CheckpointNote {
  /** `base` for a full checkpoint; `d2`, `d1` or `d0` for a delta; `verified` for a successful test restore. */
  readonly level: string;
  /** The checkpoint's id. */
  readonly manifest: string;
  readonly atMs: number;
}

export function withClusterOptions(command: Command): Command {
  return withCommon(command)
    .option("--region <region>", "select only this region (default: all regions)")
    .option("--global", "select the global tier instead of the regions");
}

export function clustersOf(fleet: Fleet, { region, global }: ClusterFlags): string[] {
  if (global === true || region === "global") return ["global"];
  if (region === undefined) return Object.keys(fleet.regions);
  // Throws if the region is unknown.
  agentsOf(fleet, region);
  return [region];
}

export interface SelectedStore extends Pick<StoreLocation, "store" | "credentials"> {
  /** All of the fleet's clusters that use the store. Empty if the operator gave a URL, since no fleet is loaded then. */
  readonly clusters: readonly string[];
  readonly fleet?: Fleet;
}

/** Selects one store: by its URL, by its cluster, or because it is the fleet's only store or encloses all of them. */
export async function selectStore(given: string | undefined, flags: ClusterFlags): Promise<SelectedStore> {
  const stores = await selectStores(given, flags);
  const [enclosing, ...others] = new Set(stores.map(({ store }) => enclosingUrl(store)));
  const isWholeFleet = given === undefined && flags.region === undefined && flags.global !== true;
  if (isWholeFleet && enclosing !== undefined && others.length === 0) return { store: enclosing, clusters: [] };
  if (stores.length === 1) return must(stores[0], "the only store");
  throw new AppError("bad-request", `the fleet uses several stores: ${stores.map(({ store }) => store).join(", ")}`, {
    hint: "Select one with its URL, --region or --global.",
  });
}

/** Like `selectStore`, but returns all of the fleet's stores if none is named. */
export async function selectStores(given: string | undefined, flags: ClusterFlags): Promise<SelectedStore[]> {
  const isClusterSelected = flags.region !== undefined || flags.global === true;
  if (given !== undefined && !isClusterSelected) return [{ store: given, clusters: [] }];
  if (given !== undefined)
    throw new AppError("bad-request", "a URL cannot be combined with --region or --global", {
      hint: "Name either the store or the cluster.",
    });
  const fleet = await loadFleetForReading(flags);
  const clusters = [...clustersOf(fleet, flags), ...(isClusterSelected ? [] : [GLOBAL_CLUSTER])];
  const urls = new Set(clusters.flatMap((cluster) => namedStore(fleet, cluster) ?? []));
  if (urls.size === 0)
    throw new AppError("bad-request", `no checkpoint store is known for ${clusters.join(", ")}`, {
      hint: "Add the store's URL to the command.",
    });
  const all = [...Object.keys(fleet.regions), ...(fleet.global.length > 0 ? [GLOBAL_CLUSTER] : [])];
  return [...urls].map((url) => ({
    store: url,
    fleet,
    credentials: Object.values(fleet.ownStores ?? {}).find(({ store }) => isSameStore(store, url))?.credentials,
    clusters: all.filter((it) => isSameStore(namedStore(fleet, it), url)),
  }));
}

export async function findClusterAgent(fleet: Fleet, cluster: string): Promise<PatinaClient> {
  return cluster === "global" ? findRouter(fleet) : findRegionAgent(fleet, cluster);
}

/**
 * Returns the ids of the checkpoints that the store must still have: the newest checkpoint of all, the newest base, and
 * the newest verified checkpoint. Other checkpoints may have been pruned.
 *
 * Fetch the notes before you list the store. In the opposite order, a checkpoint that is taken between the two steps
 * would have a note but be missing from the listing, and so would look lost.
 */
export function expectedInStore(notes: readonly CheckpointNote[]): string[] {
  const taken = notes.filter(({ level }) => level !== "verified").toSorted((a, b) => a.atMs - b.atMs);
  // There is only one note per level, so the `base` and `verified` notes are already the newest of their levels.
  const kept = notes.filter((it) => it === taken.at(-1) || it.level === "verified" || it.level === "base");
  return [...new Set(kept.map(({ manifest }) => manifest))];
}

/** Returns undefined if no member is reachable. */
export async function fetchCheckpointNotes(
  fleet: Fleet,
  cluster: string,
): Promise<readonly CheckpointNote[] | undefined> {
  return (await backupStatusOf(fleet, cluster))?.notes;
}

/** Like `fetchCheckpointNotes`, but also returns how long changes have been waiting for a checkpoint. */
export async function backupStatusOf(
  fleet: Fleet,
  cluster: string,
): Promise<Answer<typeof API.listCheckpointNotes> | undefined> {
  try {
    const client = await findClusterAgent(fleet, cluster);
    return await client.call(API.listCheckpointNotes);
  } catch (thrown) {
    if (thrown instanceof AppError && thrown.code === "region-unreachable") return undefined;
    throw thrown;
  }
}

/**
 * Finds the selected cluster that has this checkpoint. A damaged manifest is an error, not a reason to try the next
 * cluster.
 *
 * A checkpoint's id does not name its cluster, so the store of each selected cluster is searched.
 */
export async function findCheckpoint(
  fleet: Fleet,
  id: string,
  options: ClusterFlags,
): Promise<{ cluster: string; manifest: Manifest }> {
  let unknown: AppError | undefined;
  for (const cluster of clustersOf(fleet, options)) {
    const objects = await openFleetStore(fleet, cluster);
    try {
      return { cluster, manifest: await readManifest(objects, cluster, id) };
    } catch (thrown) {
      if (!(thrown instanceof AppError) || thrown.code !== "checkpoint-unknown") throw thrown;
      unknown ??= thrown;
    }
  }
  throw unknown ?? new AppError("checkpoint-unknown", `there is no checkpoint ${id}`);
}
