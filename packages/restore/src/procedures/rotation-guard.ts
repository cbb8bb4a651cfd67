/**
 * Checks that `patina checkpoint rotate-key` is being run on the object store that the key file is used for. Rotating
 * any other store, for example after a typo in the URL, would remove the old key from the file while the fleet's real
 * store can still be opened only with that key.
 */
import { AppError } from "@patina/base";
import { hasCheckpoints, type KeyRing, type ObjectStore, openObjectStore } from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import { type RunningHost, surveyFleet } from "../store/survey.js";
import { namedStore } from "./fleet-store.js";
import { whyOtherStore } from "./same-store.js";

/** The fleet to which the key file probably belongs. */
export interface KeyOwner {
  readonly fleet: Fleet;
  /**
   * True if the key file is in this fleet's directory. Otherwise, only the agents can tell whether the key is theirs.
   */
  readonly isCertain: boolean;
}

const UNCHANGED =
  "Nothing was changed. Leave out the URL: `patina checkpoint rotate-key --fleet patina-fleet` takes the fleet's store.";

/** The distinct store URLs of the fleet's clusters. */
export function storesOf(fleet: Fleet): string[] {
  const named = [GLOBAL_CLUSTER, ...Object.keys(fleet.regions)].flatMap((it) => namedStore(fleet, it) ?? []);
  return [...new Set(named.map((it) => openObjectStore(it).url))];
}

/**
 * Throws `store-differs` if the store is empty, or if the key's fleet does not use it. Nothing is checked if neither
 * the key nor the store is this fleet's.
 */
export async function refuseUnusedStore(
  storeToRotate: ObjectStore,
  ring: KeyRing,
  { fleet, isCertain }: KeyOwner,
): Promise<void> {
  const stores = storesOf(fleet);
  const isConfiguredStore = stores.some((it) => locationOf(it) === locationOf(storeToRotate.url));
  if (isConfiguredStore) {
    const hint = "Nothing was changed. Start the fleet's agents, which fill it, and run the command again.";
    return refuseEmptyStore(storeToRotate, hint);
  }

  const keyHolders = await agentsWithKey(fleet, ring);
  const isThisFleetsKey = isCertain || keyHolders.length > 0;
  if (!isThisFleetsKey) return;
  await refuseEmptyStore(storeToRotate, UNCHANGED);

  // The URL is not one of the fleet's, but may be an alias for its store. Only an agent with the key can prove that, so
  // pick one such agent for each store that is in use.
  const holderByStore = new Map(keyHolders.map((it) => [it.store ?? "", it]));
  const objections =
    keyHolders.length === 0
      ? [`its directory names ${stores.join(", ") || "no store"}, and no agent shows that this is the same`]
      : await whyOtherStore(storeToRotate, holderByStore);
  if (objections === undefined) return; // An agent does use this store.
  throw new AppError(
    "store-differs",
    `the fleet of this key file does not use ${storeToRotate.url}: ${objections.join("; ")}`,
    {
      hint: UNCHANGED,
    },
  );
}

async function refuseEmptyStore(store: ObjectStore, hint: string): Promise<void> {
  if (await hasCheckpoints(store)) return;
  throw new AppError("store-differs", `${store.url} is empty, so it has no key to rotate`, { hint });
}

/**
 * The running agents that have one of these keys. Adding a key must work without agents, so a rejected credential is
 * treated like no response.
 */
async function agentsWithKey(fleet: Fleet, { keys }: KeyRing): Promise<RunningHost[]> {
  const survey = await surveyFleet(fleet).catch(() => undefined);
  return survey?.running.filter((host) => keys.some(({ id }) => host.keys?.includes(id))) ?? [];
}

/**
 * Identifies a store regardless of its credentials. Retiring a key needs permission to delete, so operators often use a
 * URL with a different profile from the agents'.
 */
function locationOf(store: string): string {
  const { protocol, host, pathname, searchParams } = new URL(store);
  return [protocol, host, pathname.replace(/\/+$/, ""), searchParams.get("endpoint")].join(" ");
}
