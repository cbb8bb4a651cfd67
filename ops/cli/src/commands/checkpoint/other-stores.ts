/** Collects a fleet's S3 stores and their saved access keys, so that `patina checkpoint doctor` can compare them. */
import { AppError } from "@patina/base";
import { type FleetStore, type Probe, probeAccess, untestedAccess } from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER, isSameStore, placeOfStore } from "@patina/operator";
import { accessKeyIn } from "@patina/provisioning";
import { namedStore } from "@patina/restore";
import { savedVariablesFor, usesSavedCredentials } from "../../contexts/directory-store.ts";

/** The SDK sends requests to this address if a store's URL has no `endpoint`. */
const ENDPOINT_VARIABLES = ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"];

/**
 * Compares `url` with the fleet's other S3 stores. `named` is the value of `--fleet`. A damaged file or URL of another
 * store becomes advice, because it says nothing about whether this store is usable.
 */
export async function probeOtherStores(fleet: Fleet, url: string, named: string | undefined): Promise<Probe[]> {
  const urls = s3StoresOf(fleet, url);
  if (urls.length < 2 || urls[0] !== url) return [];
  try {
    const saved = await savedVariablesFor(urls, named);
    const variable = ENDPOINT_VARIABLES.find((name) => (saved?.variables[name] ?? process.env[name]) !== undefined);
    if (variable !== undefined && !new URL(url).searchParams.has("endpoint"))
      return untestedAccess(`${variable} may send a key to another endpoint. Name the endpoint in the stores' URLs`);
    const variables = usesSavedCredentials() ? saved?.variables : undefined;
    const storeAt = (at: string): FleetStore => ({
      name: nameOf(fleet, at),
      url: at,
      credentials:
        saved?.followers.some((it) => isSameStore(it, at)) === true ? accessKeyIn(variables, at) : ownKeyIn(fleet, at),
    });
    return await probeAccess(storeAt(url), urls.slice(1).map(storeAt));
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown;
    return untestedAccess(thrown.message);
  }
}

/** Includes clusters that have a store but no hosts yet. */
function clustersIn({ regions, global, ownStores = {} }: Fleet): string[] {
  return [
    ...new Set([...Object.keys(regions), ...Object.keys(ownStores), ...(global.length > 0 ? [GLOBAL_CLUSTER] : [])]),
  ];
}

/** Returns one URL for each S3 store, beginning with `first` if it is one. */
function s3StoresOf(fleet: Fleet, first: string): string[] {
  const named = [first, fleet.checkpoints, ...clustersIn(fleet).map((cluster) => namedStore(fleet, cluster))];
  const urls = named.flatMap((url) => (url !== undefined && /^s3:/i.test(url) ? [url] : []));
  return urls.filter((url, at) => urls.findIndex((it) => placeOfStore(it) === placeOfStore(url)) === at);
}

function nameOf(fleet: Fleet, url: string): string {
  const users = clustersIn(fleet).filter((it) => placeOfStore(namedStore(fleet, it) ?? "") === placeOfStore(url));
  if (users.length === 1) return `the store of ${users.join("")}`;
  return users.length === 0 ? "the shared store" : `the shared store (${users.join(", ")})`;
}

function ownKeyIn({ ownStores = {} }: Fleet, url: string): FleetStore["credentials"] {
  return Object.values(ownStores).find(({ store }) => isSameStore(store, url))?.credentials;
}
