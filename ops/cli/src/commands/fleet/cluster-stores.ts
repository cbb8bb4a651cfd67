/**
 * Gives each cluster of a new fleet its store and key below the fleet's URL, for `patina fleet init` and `patina fleet
 * add`. Both first read that URL, because a fleet that is rebuilt over existing checkpoints must follow their layout.
 * If the workstation cannot read it, each host checks before it starts.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { S3_LIMITS } from "@patina/backup";
import { AppError } from "@patina/base";
import {
  clusterStoreUrl,
  directoryOf,
  enclosingUrl,
  FileObjectStore,
  findLayout,
  type KeyRing,
  type Layout,
  newKeyRing,
  openObjectStore,
  outOfReachError,
} from "@patina/checkpoint";
import { clusterFlag } from "@patina/health";
import { placeOfStore } from "@patina/operator";
import {
  accessKeyIn,
  asRebuilt,
  checkpointsUrlOf,
  clustersBelow,
  clustersWithoutStore,
  type FleetDir,
  type FleetPlan,
  hasHadHosts,
  isPresumedNew,
  type StoreCredentials,
  withLayout,
} from "@patina/provisioning";
import { newBytes } from "@patina/system";
import { note } from "../../output.ts";

type Variables = Readonly<Record<string, string>>;

/** A store that a cluster is about to get. */
interface NewStore {
  readonly cluster: string;
  readonly store: string;
  /** Undefined if the store needs a key that the fleet directory lacks. */
  readonly key: KeyRing | undefined;
  readonly isKeyNew: boolean;
  readonly credentials: StoreCredentials;
}

/** Reads the store with the hosts' access key if `variables` has one. Returns undefined, with a note, if that fails. */
export async function readLayout(url: string, variables: Variables | undefined): Promise<Layout | undefined> {
  const options = { credentials: accessKeyIn(variables, url), s3Limits: S3_LIMITS.none };
  try {
    if (/^file:/i.test(url) && !existsSync(directoryOf(url)))
      throw new AppError("object-store", `${url} does not exist here`);
    return await findLayout(url, (at) => openObjectStore(at, options));
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown;
    note(`This computer cannot tell whether the store already holds checkpoints: ${thrown.message}`);
    return undefined;
  }
}

/**
 * Returns the stores that the plan `after` calls for, and `before` lacks. A cluster keeps its key and credentials when
 * the fleet's URL changes. `mode` is set if the operator has asked for one. Saves nothing.
 */
export function chooseClusterStores(
  fleet: FleetDir,
  { before, after }: { readonly before: FleetPlan; readonly after: FleetPlan },
  found: Layout | undefined,
  mode?: KeyRing["mode"],
): NewStore[] {
  const { url, mode: usualMode = "encrypted" } = after.cluster_stores ?? {};
  if (url === undefined) return [];
  return [...clustersBelow(before), ...clustersWithoutStore(after)].flatMap((cluster) => {
    const secrets = fleet.secretsOf(cluster);
    const former = before.own_stores?.[cluster];
    // `set-store` may have given the store other parameters than the fleet's URL has.
    const kept = url === before.cluster_stores?.url ? former : undefined;
    const store = kept ?? openObjectStore(clusterStoreUrl(url, cluster)).url;
    const hasHosts = hasHadHosts(before, cluster);
    const staysInUse = hasHosts && placeOfStore(former ?? "") === placeOfStore(store);
    const keyIds = found?.kind === "by-cluster" ? found.clusters.get(cluster)?.keyIds : undefined;
    const current = secrets.findKey(former ?? store);
    const opening = [current, ...secrets.keys.readFormer()].find((it) =>
      it?.keys.some(({ id }) => keyIds?.includes(id)),
    );
    // The store's records outrank the directory, but hosts keep a key for which there is no replacement.
    const saved = staysInUse || !keyIds?.length ? current : (opening ?? (hasHosts ? current : undefined));
    const fits = saved !== undefined && saved.mode === (mode ?? saved.mode);
    if (former === store && saved === current && (fits || mode === undefined)) return [];
    const isKeyFixed = staysInUse || keyIds !== undefined;
    if (isKeyFixed && saved !== undefined && !fits)
      throw new AppError("sealing-mismatch", `${cluster} uses ${store} with another key`, {
        hint: "`patina fleet move-store NEW-URL --encrypt` gives a running fleet new keys.",
      });
    const isKeyNew = !fits && !isKeyFixed;
    const key = isKeyNew ? newKeyRing(mode ?? usualMode, newBytes) : saved;
    const credentials = former === undefined ? "fleet" : secrets.savedCredentials(former);
    return [{ cluster, store, key, isKeyNew, credentials }];
  });
}

/** Saves the stores' secrets, and then the plan that names them, so that an interruption leaves no store without a key. */
export async function saveWithStores(fleet: FleetDir, plan: FleetPlan, stores: readonly NewStore[]): Promise<void> {
  for (const { cluster, store, key, credentials } of stores) fleet.secretsOf(cluster).prepare(store, key, credentials);
  const added = Object.fromEntries(stores.map(({ cluster, store }) => [cluster, store]));
  await fleet.setUp(stores.length === 0 ? plan : { ...plan, own_stores: { ...plan.own_stores, ...added } });
  for (const { cluster, store } of stores) fleet.secretsOf(cluster).settle(store);
  const keyless = stores.filter(({ key }) => key === undefined);
  for (const { cluster } of keyless) fleet.secretsOf(cluster).keys.archiveCurrent();

  const generated = stores.filter(({ isKeyNew }) => isKeyNew);
  const paths = generated.map(({ cluster }) => `\n  ${fleet.secretsOf(cluster).keys.path}`);
  if (generated.length > 0)
    note(
      `Each cluster's checkpoints are ${generated[0]?.key?.mode} with its own key, and cannot be restored without it. Keep a copy of ${join(fleet.dir, "stores")} away from this workstation and from the store. These keys are new:${paths.join("")}`,
    );
  for (const { cluster } of keyless)
    note(
      `${cluster} has checkpoints, and needs their key: \`patina fleet set-store ${clusterFlag(cluster)} --checkpoint-key FILE\`.`,
    );
}

/** Tells the operator which defaults the existing checkpoints have overridden. */
export function noteIfRebuilt(before: FleetPlan, after: FleetPlan): void {
  if (before.origin !== undefined && after.origin === undefined)
    note("The store already holds checkpoints, so this fleet does not get the defaults of a new one.");
  if (before.cluster_stores === undefined || after.checkpoints === undefined) return;
  if (after.sealed_store !== undefined)
    note("Those checkpoints have a key. Pass it with `patina fleet init --checkpoint-key FILE`.");
  else if (before.origin !== after.origin) note(`All clusters share the store at ${after.checkpoints}.`);
}

/** Follows the checkpoints that `patina checkpoint adopt` has found in `store`, which `fleet init` may not have seen. */
export async function followAdoptedStore(fleet: FleetDir, store: string): Promise<void> {
  const before = fleet.read();
  if (!isPresumedNew(before) || enclosingUrl(store) !== undefined) return;
  const url = checkpointsUrlOf(before);
  const isFleetUrl = url !== undefined && placeOfStore(url) === placeOfStore(store);
  const after = asRebuilt(isFleetUrl ? withLayout(before, url, undefined, await readLayout(store, undefined)) : before);
  fleet.write(after);
  noteIfRebuilt(before, after);
}

/**
 * Readies a cluster's store for a host that is being added to `plan`. Before a cluster's first host, it reads the store
 * again, which may have been out of reach or unmounted during `fleet init`. The caller then reads the plan anew.
 */
export async function prepareStoreForHost(fleet: FleetDir, plan: FleetPlan, cluster: string): Promise<void> {
  const before = fleet.read();
  const settled = isPresumedNew(before)
    ? await planForFirstHost(fleet, before, cluster)
    : { plan: before, found: await readForNewCluster(fleet, before, cluster) };
  // The first router of a standalone fleet needs a store for the global tier.
  const after = { ...settled.plan, standalone: plan.standalone };
  const stores = chooseClusterStores(fleet, { before: settled.plan, after }, settled.found);
  if (settled.plan !== before || stores.length > 0) await saveWithStores(fleet, settled.plan, stores);
  noteIfRebuilt(before, settled.plan);
  await createFolder(fleet.read().own_stores?.[cluster]);
}

/** A rebuilt fleet may get its clusters back one by one. */
async function readForNewCluster(fleet: FleetDir, plan: FleetPlan, cluster: string): Promise<Layout | undefined> {
  const url = plan.cluster_stores?.url;
  const isBelowUrl = plan.own_stores?.[cluster] === undefined || clustersBelow(plan).includes(cluster);
  return url !== undefined && isBelowUrl && !hasHadHosts(plan, cluster)
    ? readLayout(url, fleet.variables())
    : undefined;
}

async function planForFirstHost(
  fleet: FleetDir,
  plan: FleetPlan,
  cluster: string,
): Promise<{ plan: FleetPlan; found?: Layout | undefined }> {
  const url = checkpointsUrlOf(plan);
  const own = plan.own_stores?.[cluster];
  const isElsewhere = own !== undefined && enclosingUrl(own) === undefined;
  const isInUse = isElsewhere && (await readLayout(own, fleet.storeOf(cluster).variables))?.kind === "shared";
  const known = isInUse ? asRebuilt(plan) : plan;
  if (url === undefined) return { plan: known };
  const found = await readLayout(url, fleet.variables());
  if (found?.kind === "out-of-reach" && own !== undefined && fleet.secretsOf(cluster).savedCredentials(own) === "fleet")
    throw outOfReachError(url);
  return { plan: withLayout(known, url, undefined, found), found };
}

/**
 * An agent creates its cluster's folder in a shared directory, but a host of an earlier release refuses to join without
 * it. Such a host reports the missing folder itself, so a failure is ignored here.
 */
async function createFolder(store: string | undefined): Promise<void> {
  const url = store?.startsWith("file:") === true ? enclosingUrl(store) : undefined;
  if (store === undefined || url === undefined || !existsSync(directoryOf(url))) return;
  await new FileObjectStore(directoryOf(store)).createDirectory().catch(() => undefined);
}
