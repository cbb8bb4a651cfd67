/**
 * Stops `patina checkpoint rotate-key` from running on the wrong object store. Suppose that the operator mistypes the
 * store's URL. The command would rotate the other store, and remove the old key from the key file. The fleet's real
 * store still needs the old key, so its backups would become unreadable.
 */
import { AppError } from "@patina/base";
import { hasCheckpoints, type KeyRing, type ObjectStore, openObjectStore } from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER, placeOfStore } from "@patina/operator";
import { type RunningHost, surveyFleet } from "../store/survey.ts";
import { namedStore } from "./fleet-store.ts";
import { probeForStoreMismatch } from "./same-store.ts";

/** The fleet to which the key file probably belongs. */
export interface KeyOwner {
  readonly fleet: Fleet;
  /** True if the key file is in this fleet's directory, which shows that the key is this fleet's. */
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
 * Applies only if the store or the key belongs to this fleet. It then throws `store-differs` if `storeToRotate` is
 * empty, or cannot be shown to be the fleet's store.
 */
export async function assertRightStoreToRotate(
  storeToRotate: ObjectStore,
  ring: KeyRing,
  { fleet, isCertain }: KeyOwner,
): Promise<void> {
  const stores = storesOf(fleet);
  // Retiring a key needs permission to delete, so the operator's URL often names another profile than the agents'.
  const isConfiguredStore = stores.some((it) => placeOfStore(it) === placeOfStore(storeToRotate.url));
  if (isConfiguredStore) {
    const hint = "Nothing was changed. Start the fleet's agents, which fill it, and run the command again.";
    return refuseEmptyStore(storeToRotate, hint);
  }

  const keyHolders = await agentsWithKey(fleet, ring);
  const isThisFleetsKey = isCertain || keyHolders.length > 0;
  // If neither the store nor the key is this fleet's, the rotation does not affect the fleet, and nothing is checked.
  if (!isThisFleetsKey) return;
  await refuseEmptyStore(storeToRotate, UNCHANGED);

  // The fleet's files do not list this URL, but it may be an alias for the fleet's store. The probe tests that
  // with one agent for each store, and returns undefined if it finds a match. Without an agent, the URL is rejected.
  const holderByStore = new Map(keyHolders.map((it) => [it.store ?? "", it]));
  const objections =
    keyHolders.length === 0
      ? [`its directory names ${stores.join(", ") || "no store"}, and no agent shows that this is the same`]
      : await probeForStoreMismatch(storeToRotate, holderByStore);
  if (objections === undefined) return;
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
 * Returns the running agents that have any key of the ring. If the agents cannot be asked, even because they reject the
 * operator's credential, it returns none, because adding a key must work without agents.
 */
async function agentsWithKey(fleet: Fleet, { keys }: KeyRing): Promise<RunningHost[]> {
  const survey = await surveyFleet(fleet).catch(() => undefined);
  return survey?.running.filter((host) => keys.some(({ id }) => host.keys?.includes(id))) ?? [];
}
