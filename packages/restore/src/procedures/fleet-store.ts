/** Finds a fleet's present store for a command, and opens it with the guards that the command's work needs. */
import { AppError } from "@patina/base";
import { arrivalAt, markOf, type ObjectStore, openObjectStore } from "@patina/checkpoint";
import { type Fleet, isSameStore } from "@patina/operator";
import { openStore, type Patience, S3_LIMITS, type StoreLocation } from "@patina/backup";
import { type AskedAgent, refuseForeignStore } from "./agents.js";
import { readOnly } from "./checkpoint-store.js";
import type { RestoreCluster } from "./request.js";
import { refuseOtherStore } from "./same-store.js";

/** A command that changes which checkpoints there are. Reading needs no proof that the store is the fleet's. */
interface Change extends Pick<RestoreCluster, "claimant" | "isDryRun"> {
  /** Agents have to follow a restore, so they must use this store. A pruner may have no right to record a claim. */
  readonly work: "restore" | "prune";
  readonly running: readonly AskedAgent[];
}

/**
 * Throws `config-invalid` if the fleet has no store, and for a change `store-foreign` or `store-differs`. The first request to a former
 * store throws `object-store-moved`.
 */
export async function openFleetStore(
  fleet: Fleet,
  cluster: string,
  { patience = "long", change }: { readonly patience?: Patience; readonly change?: Change | undefined } = {},
): Promise<ObjectStore> {
  const opened = await openStore(await locateFleetStore(fleet, cluster, patience), { patience });
  if (change === undefined) return opened;
  const { work, claimant, running, isDryRun = false } = change;
  const objects = isDryRun ? readOnly(opened, cluster) : opened;
  const isRestoring = work === "restore" && !isDryRun;
  if (isRestoring) await refuseOtherStore({ cluster, claimant }, objects, running);
  await refuseForeignStore({ cluster, claimant, isDryRun: !isRestoring }, objects, running);
  return objects;
}

/** The URL that the fleet names for a cluster. It may be a remembered one, which `locateFleetStore` checks. */
export function namedStore(fleet: Fleet, cluster: string): string | undefined {
  return fleet.checkpoints_by_cluster?.[cluster] ?? fleet.checkpoints;
}

/** Makes requests only for a cluster that is down, while the rest of the fleet names another store than was remembered. */
export async function locateFleetStore(
  fleet: Fleet,
  cluster: string,
  patience: Patience = "long",
): Promise<StoreLocation> {
  const store = namedStore(fleet, cluster);
  if (store === undefined) {
    throw new AppError("config-invalid", "the fleet names no object store for checkpoints", {
      hint: 'Set checkpoint.store at its agents, or add "checkpoints": "file:///…" or "s3://…" to its fleet file.',
    });
  }
  const open = (url: string): ObjectStore => openObjectStore(url, { s3Limits: S3_LIMITS[patience] });
  for (const other of fleet.successors?.[cluster] ?? []) {
    if (other.store === store) continue;
    // The same store with other parameters: the remembered ones are out of date.
    if (isSameStore(other.store, store) || (await hasReplaced(open(other.store), open(store)))) return other;
  }
  return { store, keyFile: fleet.checkpoint_key_file };
}

/**
 * A cluster may have a store of its own, so another URL alone proves nothing. The records of a move only confirm a store that the fleet
 * names. Either store may be gone, or its record expired: a store that cannot be read confirms nothing, and the command reports the named one.
 */
async function hasReplaced(next: ObjectStore, former: ObjectStore): Promise<boolean> {
  const arrival = await arrivalAt(next).catch(() => undefined);
  const cameFrom = arrival?.state === "done" ? arrival.from : undefined;
  if (cameFrom === former.url) return true;
  const wentTo = (await markOf(former).catch(() => undefined))?.to;
  // After two moves, both records name the store in between.
  return wentTo !== undefined && (wentTo === next.url || wentTo === cameFrom);
}
