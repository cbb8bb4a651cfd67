/**
 * Finds and opens the object store that holds a cluster's checkpoints, for an operator's command. While a cluster is
 * down, the command may know only a remembered URL, and the fleet may have moved to another store since. Before a
 * command changes anything in the store, this file also checks that the store belongs to this fleet.
 */
import { openStore, type Patience, S3_LIMITS, type StoreLocation } from "@patina/backup";
import { AppError } from "@patina/base";
import { readIncomingMove, readMoveMarker, type ObjectStore, openObjectStore } from "@patina/checkpoint";
import { type Fleet, isSameStore } from "@patina/operator";
import { readOnly } from "./checkpoint-store.ts";
import { explainLateMove } from "./late-move.ts";
import { claimStoreOrThrow } from "./preconditions.ts";
import type { RestoreCluster } from "./request.ts";
import type { RunningAgent } from "./running-agents.ts";
import { assertAgentsUseStore } from "./same-store.ts";
import { announceSlowRequests } from "./slow-store.ts";

/**
 * Describes a command that adds or deletes checkpoints, and so must prove that the store belongs to its fleet. The
 * evidence is `claimant`, which has the CAs and node ids from the operator's files, and the ids of the `running`
 * agents.
 */
interface StoreEdit extends Pick<RestoreCluster, "claimant" | "isDryRun"> {
  readonly work: "restore" | "prune";
  readonly running: readonly RunningAgent[];
}

interface OpenOptions {
  readonly patience?: Patience;
  readonly change?: StoreEdit | undefined;
  /** Receives a message while a request is slow. */
  readonly say?: RestoreCluster["say"];
}

/**
 * Opens the cluster's store. `patience` selects the request timeouts. Pass `change` if the command modifies the store.
 *
 * Throws `config-invalid` if the fleet has no store. With `change`, throws `store-foreign` if another fleet owns this
 * store. A restore that is not a dry run also throws `store-differs` if the agents use another store. If the fleet has
 * moved away from the store, the first request throws `object-store-moved`.
 */
export async function openFleetStore(
  fleet: Fleet,
  cluster: string,
  { patience = "long", change, say }: OpenOptions = {},
): Promise<ObjectStore> {
  const store = await openStore(await locateFleetStore(fleet, cluster, patience), { patience });
  const opened = say === undefined ? store : announceSlowRequests(store, say);
  if (change === undefined) return opened;
  const { work, claimant, running, isDryRun = false } = change;
  const objects = isDryRun ? readOnly(opened, cluster) : explainLateMove(opened, cluster);
  const isRealRestore = work === "restore" && !isDryRun;

  // Check that the running agents use this store. Otherwise they would never see the restore.
  if (isRealRestore) await assertAgentsUseStore({ cluster, claimant }, objects, running);

  // Check that this fleet owns the store. The check also records the owner in the store, unless `isDryRun` is set. A
  // prune may lack the permission for that write, so it sets `isDryRun` here too.
  const mayRecordOwner = isRealRestore;
  await claimStoreOrThrow({ cluster, claimant, isDryRun: !mayRecordOwner }, objects, running);
  return objects;
}

/** Returns the store URL in the fleet's description. It may be remembered from an earlier command, and outdated. */
export function namedStore(fleet: Fleet, cluster: string): string | undefined {
  return fleet.checkpoints_by_cluster?.[cluster] ?? fleet.ownStores?.[cluster]?.store ?? fleet.checkpoints;
}

/**
 * Finds the cluster's current store. It makes requests only if the cluster is down, and the rest of the fleet uses a
 * different store from the remembered one.
 */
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
  const own = fleet.ownStores?.[cluster];
  if (own !== undefined) {
    // For a cluster that is down, the fleet directory is more recent than a remembered URL.
    if (fleet.successors?.[cluster] !== undefined) return { ...own, cluster };
    // Another URL may lead to a copy, which has the same key. The credentials go only to the store that they are for.
    return {
      store,
      cluster,
      keyFile: own.keyFile,
      credentials: isSameStore(store, own.store) ? own.credentials : undefined,
    };
  }
  const open = (url: string): ObjectStore => openObjectStore(url, { s3Limits: S3_LIMITS[patience] });
  // `successors` is set only for a cluster that is down, and lists the stores that the rest of the fleet names now.
  for (const candidate of fleet.successors?.[cluster] ?? []) {
    if (candidate.store === store) continue;
    const differsOnlyInUrlParameters = isSameStore(candidate.store, store);
    if (differsOnlyInUrlParameters) return { ...candidate, cluster }; // The remembered parameters are out of date.
    if (await isConfirmedSuccessor(open(candidate.store), open(store), cluster)) return { ...candidate, cluster };
  }
  return { store, cluster, keyFile: fleet.checkpoint_key_file };
}

/**
 * Whether the records of a store move show that `next` has replaced `former`. Different URLs alone do not prove a move,
 * because a cluster may simply have a store of its own. The URLs in the records are compared, but never opened.
 */
async function isConfirmedSuccessor(next: ObjectStore, former: ObjectStore, cluster: string): Promise<boolean> {
  // A move leaves two records: the new store names where it came from, and the old store names where it went.
  // One of them is enough, because either store may be gone, or its record may have expired.
  const arrival = await readIncomingMove(next).catch(() => undefined);
  const isForOtherCluster = (arrival?.cluster ?? cluster) !== cluster;
  if (isForOtherCluster) return false;
  const cameFrom = arrival?.state === "done" ? arrival.from : undefined;
  // A cluster that had already moved out alone took no part in the move, and so has nothing in the new store.
  const hasArrived = cameFrom === former.url && (await next.list(`v1/${cluster}/`, { most: 1 })).length > 0;
  if (hasArrived) return true;
  const marker = await readMoveMarker(former, cluster).catch(() => undefined);
  if (cameFrom === former.url && marker?.cluster === undefined) return true;
  const wentTo = marker?.to;
  if (wentTo === undefined) return false;
  // After two moves, former → X → next, both records name X.
  const movedViaThirdStore = wentTo === cameFrom;
  return wentTo === next.url || movedViaThirdStore;
}
