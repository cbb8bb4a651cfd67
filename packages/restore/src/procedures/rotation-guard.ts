/**
 * Keeps a rotation to the store that its key file is for. A rotation of any other store would take a key out of the file, and leave
 * the fleet's store with that key alone.
 */
import { AppError } from "@patina/base";
import { hasCheckpoints, type KeyRing, type ObjectStore, openObjectStore } from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import { type RunningHost, surveyFleet } from "../store/survey.js";
import { namedStore } from "./fleet-store.js";
import { whyOtherStore } from "./same-store.js";

export interface KeyOwner {
  readonly fleet: Fleet;
  /** The key file lies in this fleet's directory. Otherwise only the agents can tell whether it is theirs. */
  readonly isCertain: boolean;
}

const UNCHANGED =
  "Nothing was changed. Leave out the URL: `patina checkpoint rotate-key --fleet patina-fleet` takes the fleet's store.";

/** The URLs of all clusters, each once. */
export function storesOf(fleet: Fleet): string[] {
  const named = [GLOBAL_CLUSTER, ...Object.keys(fleet.regions)].flatMap((it) => namedStore(fleet, it) ?? []);
  return [...new Set(named.map((it) => openObjectStore(it).url))];
}

/** Throws `store-differs` for an empty store, and for one that the key's fleet does not use. A fleet with another key has no say. */
export async function refuseUnusedStore(
  records: ObjectStore,
  ring: KeyRing,
  { fleet, isCertain }: KeyOwner,
): Promise<void> {
  const stores = storesOf(fleet);
  const isNamed = stores.some((it) => placeOf(it) === placeOf(records.url));
  const holders = isNamed ? [] : await holdersOf(fleet, ring);
  if (!isNamed && !isCertain && holders.length === 0) return;
  if (!(await hasCheckpoints(records)))
    throw new AppError("store-differs", `${records.url} is empty, so it has no key to rotate`, {
      hint: isNamed
        ? "Nothing was changed. Start the fleet's agents, which fill it, and run the command again."
        : UNCHANGED,
    });
  if (isNamed) return;
  const causes =
    holders.length === 0
      ? [`its directory names ${stores.join(", ") || "no store"}, and no agent shows that this is the same`]
      : await whyOtherStore(records, new Map(holders.map((it) => [it.store ?? "", it])));
  if (causes === undefined) return;
  throw new AppError("store-differs", `the fleet of this key file does not use ${records.url}: ${causes.join("; ")}`, {
    hint: UNCHANGED,
  });
}

/** Adding a key needs no agent, so agents that refuse the caller count like those that do not answer. */
async function holdersOf(fleet: Fleet, { keys }: KeyRing): Promise<RunningHost[]> {
  const survey = await surveyFleet(fleet).catch(() => undefined);
  return survey?.running.filter((host) => keys.some(({ id }) => host.keys?.includes(id))) ?? [];
}

/** Retiring needs the right to delete, so operators name the agents' store with another profile. */
function placeOf(store: string): string {
  const { protocol, host, pathname, searchParams } = new URL(store);
  return [protocol, host, pathname.replace(/\/+$/, ""), searchParams.get("endpoint")].join(" ");
}
