/**
 * Decides whether a fleet's clusters share the store at the URL of `patina fleet init --checkpoints`, or each has a
 * store with its own key below that URL. The second is the default of a new fleet. Such a "cluster store" is listed in
 * the plan's `own_stores`, like one from `patina fleet set-store`, and differs only by its URL.
 */
import { AppError } from "@patina/base";
import { clusterStoreUrl, type KeyRing, type Layout } from "@patina/checkpoint";
import { GLOBAL_CLUSTER, placeOfStore } from "@patina/operator";
import { byCluster, type FleetPlan } from "./fleet-plan.ts";
import { NEW_FLEET } from "./plan-changes.ts";

/** What the flags ask for: no key, the key in a file, or generated keys of a mode. The first two select a shared store. */
export type KeyChoice = "plain" | "file" | KeyRing["mode"] | undefined;

/** The URL of `patina fleet init --checkpoints`, in either layout. */
export function checkpointsUrlOf({ checkpoints, cluster_stores: stores }: FleetPlan): string | undefined {
  return stores?.url ?? checkpoints;
}

/** Whether `store` is the one that the cluster has below the fleet URL `url`. */
export function isClusterStore(url: string | undefined, cluster: string, store: string | undefined): boolean {
  if (url === undefined || store === undefined) return false;
  return placeOfStore(clusterStoreUrl(url, cluster)) === placeOfStore(store);
}

/** The clusters whose stores lie below `url`, including retired regions. */
export function clustersBelow(plan: FleetPlan, url = plan.cluster_stores?.url): string[] {
  return Object.entries(plan.own_stores ?? {}).flatMap(([cluster, store]) =>
    isClusterStore(url, cluster, store) ? [cluster] : [],
  );
}

/** The clusters that have no own store yet. A standalone fleet needs none for routers. */
export function clustersWithoutStore({ regions, standalone, own_stores: own }: FleetPlan): string[] {
  return [...regions, ...(standalone === true ? [] : [GLOBAL_CLUSTER])].filter((it) => own?.[it] === undefined);
}

export function hasHadHosts({ machines, retired_machines: retired = [] }: FleetPlan, cluster?: string): boolean {
  return [...machines, ...retired].some((host) => (cluster ?? host.cluster) === host.cluster);
}

/** Whether the fleet may still turn out to be rebuilt over existing checkpoints. */
export function isPresumedNew(plan: FleetPlan): boolean {
  return plan.origin === "presumed-new" && !hasHadHosts(plan);
}

/** Returns the plan of a fleet that has turned out to replace one that may predate the defaults of a new fleet. */
export function asRebuilt(plan: FleetPlan): FleetPlan {
  return isPresumedNew(plan) ? { ...plan, origin: undefined } : plan;
}

/** Returns the defaults to a fleet without hosts that leaves the URL whose checkpoints had overridden them. */
export function withDefaultsBack({ overridden, ...plan }: FleetPlan, hasSharedKey: boolean): FleetPlan {
  if (overridden === undefined || hasHadHosts(plan)) return plan;
  if (overridden === "origin" || hasSharedKey) return { ...plan, origin: NEW_FLEET.origin };
  return { ...plan, ...NEW_FLEET, checkpoints: undefined, sealed_store: undefined };
}

/**
 * Returns the plan with `url` in the layout that the flags and the existing checkpoints call for. `found` is undefined
 * if the store was not read. Throws if the flags contradict those checkpoints, or would take hosts from their stores.
 */
export function withLayout(
  plan: FleetPlan,
  url: string | undefined,
  choice: KeyChoice,
  found: Layout | undefined,
): FleetPlan {
  const { cluster_stores: stores } = plan;
  const isSharedAsked = choice === "plain" || choice === "file";
  if (found?.kind === "by-cluster" && (isSharedAsked || stores === undefined))
    throw new AppError("store-differs", `${url} has a store for each of ${[...found.clusters.keys()].join(", ")}`, {
      hint: "Create the fleet directory without --no-encrypt and --checkpoint-key. Then give each cluster its key with `patina fleet set-store --region REGION --checkpoint-key FILE`.",
    });
  const overridden = isSharedAsked || stores === undefined ? "origin" : "origin-and-layout";
  const next: FleetPlan = found?.kind === "shared" && isPresumedNew(plan) ? { ...asRebuilt(plan), overridden } : plan;
  if (stores === undefined) return { ...next, checkpoints: url };
  if (isSharedAsked) return withSharedStore(next, url);
  if (choice !== undefined && found?.kind === "shared") throw keyCannotOpenError(url, found.mode);
  // Without its key, `sealed_store` keeps the fleet from writing join bundles.
  if (found?.kind === "shared") return { ...withSharedStore(next, url), sealed_store: found.mode && url };
  const mode = choice ?? (found?.kind === "by-cluster" ? found.mode : stores.mode);
  return { ...next, cluster_stores: { url, mode } };
}

function withSharedStore(plan: FleetPlan, url: string | undefined): FleetPlan {
  const below = clustersBelow(plan);
  const inUse = below.filter((cluster) => hasHadHosts(plan, cluster));
  if (inUse.length > 0)
    throw new AppError("store-differs", `the hosts of ${inUse.join(", ")} have their own stores, which cannot merge`, {
      hint: "Name an empty bucket or prefix, and leave out --no-encrypt and --checkpoint-key.",
    });
  const others = Object.entries(plan.own_stores ?? {}).filter(([cluster]) => !below.includes(cluster));
  const own = others.length === 0 ? undefined : byCluster(others);
  return { ...plan, checkpoints: url, cluster_stores: undefined, own_stores: own };
}

function keyCannotOpenError(url: string | undefined, mode: KeyRing["mode"] | undefined): AppError {
  return new AppError("sealing-mismatch", `${url} holds ${mode ?? "plain"} checkpoints, which no new key can open`, {
    hint:
      mode === undefined
        ? "Leave out --encrypt and --sign. Once the fleet runs, `patina fleet move-store NEW-URL --encrypt` gives it a key."
        : "Pass the store's key with --checkpoint-key instead.",
  });
}
