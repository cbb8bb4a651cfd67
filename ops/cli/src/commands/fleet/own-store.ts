/**
 * Implements `patina fleet set-store`, which gives a cluster its own checkpoint store in the fleet directory, or
 * replaces that store's credentials. It contacts neither the store nor a host. This file also chooses the key and the
 * credentials with which `patina fleet move-store` moves one running cluster.
 */
import { AppError, must } from "@patina/base";
import { clusterStoreUrl, type KeyRing, openObjectStore, type S3Credentials } from "@patina/checkpoint";
import { clusterFlag } from "@patina/health";
import { placeOfStore } from "@patina/operator";
import {
  assertSeparateStore,
  FleetDir,
  hasOnlyOwnStores,
  hasS3Identity,
  isClusterStore,
  readCredentialsFile,
  type StoreCredentials,
} from "@patina/provisioning";
import type { Command } from "commander";
import { withDir } from "../../options/dir-option.ts";
import { globalOption, missingRegionError } from "../../options/region-option.ts";
import { note } from "../../output.ts";
import { remindToBackUpSettings } from "./settings.ts";
import {
  assertUnsharedKey,
  chooseKeyForMove,
  isSameKey,
  type KeyFlags,
  type KeyRequest,
  type MoveProgress,
  obtainKey,
  remindToBackUpKey,
  requestOf,
  withKeyOptions,
} from "./store-key.ts";

export interface OwnStoreFlags extends KeyFlags {
  readonly dir: string;
  readonly region?: string;
  /** A file's path, or false for `--no-credentials`. */
  readonly credentials?: string | false;
}

export function withOwnStoreOptions(command: Command, regionHelp: string): Command {
  return withKeyOptions(command)
    .option("--region <region>", regionHelp)
    .addOption(globalOption())
    .option("--credentials <file>", "a file that sets the cluster's AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    .option("--no-credentials", "send no access key to the cluster's hosts, because they have a role or their own key");
}

export function addSetStore(fleet: Command): void {
  withOwnStoreOptions(withDir(fleet.command("set-store")), "the region that gets the store")
    .description("give a new cluster another checkpoint store or key, or give a cluster's store its own credentials")
    .argument("[url]", "a bucket, prefix or directory that no other cluster uses (default: the cluster's own store)")
    .option(
      "--replace",
      "replace the lost store or wrong key of a cluster that has hosts, without copying any checkpoint",
    )
    .action(setStore);
}

async function setStore(url: string | undefined, flags: OwnStoreFlags & { readonly replace?: boolean }): Promise<void> {
  const { region: cluster } = flags;
  if (cluster === undefined) throw missingRegionError(true);
  const fleet = new FleetDir(flags.dir);
  const plan = fleet.read(cluster);
  const where = clusterFlag(cluster);
  const own = plan.own_stores?.[cluster];
  const fleetUrl = plan.cluster_stores?.url;
  const named = url ?? own ?? (fleetUrl === undefined ? undefined : clusterStoreUrl(fleetUrl, cluster));
  const store = named === undefined ? undefined : openObjectStore(named).url;
  if (store === undefined)
    throw new AppError("bad-request", `${cluster} has no store of its own yet`, {
      hint: "Add the store's URL. To replace the shared store's credentials, use `patina fleet init --env NAME`.",
    });
  assertSeparateStore(plan, store, cluster);

  const hasHosts = plan.machines.some((host) => host.cluster === cluster);
  const storeInUse = hasHosts ? (own ?? plan.checkpoints) : undefined;
  const staysInUse = storeInUse !== undefined && placeOfStore(storeInUse) === placeOfStore(store);
  if (storeInUse !== undefined && !staysInUse && flags.replace !== true)
    throw new AppError("store-differs", `the hosts of ${cluster} keep their checkpoints in ${storeInUse}`, {
      hint: `To take the checkpoints along, run \`patina fleet move-store URL ${where}\`. If that store is lost, add --replace.`,
    });

  const secrets = fleet.secretsOf(cluster);
  // A lost key must not be replaced with a generated one, which would lock the hosts out.
  const needsKey = staysInUse && flags.checkpointKey === undefined;
  const existingKey = needsKey ? secrets.key(storeInUse) : secrets.findKey(own ?? store);
  const key = must(await obtainKey(keyRequestOf(flags, existingKey), existingKey), "a key");
  const isKeyCorrected = flags.replace === true && flags.checkpointKey !== undefined;
  if (staysInUse && !isKeyCorrected && !isSameKey(key, existingKey ?? key))
    throw new AppError("sealing-mismatch", `the hosts of ${cluster} use ${store} with another key`, {
      hint: `\`patina fleet move-store NEW-URL ${where}\` gives a running cluster a new key. If the hosts cannot open this store with their key, pass the right one with --checkpoint-key FILE --replace.`,
    });
  assertUnsharedKey(fleet, key, cluster);

  secrets.prepare(store, key, chooseCredentials(fleet, cluster, store, flags));
  fleet.adoptOwnStore(cluster, store);
  note(`The store of ${cluster} is ${store}. To test it, run \`patina checkpoint doctor ${where}\`.`);
  remindToBackUpKey(secrets);
  remindToBackUpSettings();
  if (hasHosts && own === undefined) forgetAbandonedSharedStore(fleet);
  if (hasHosts) note(`Its hosts get the change from \`patina fleet renew ${where} --ssh\`.`);
}

/** Once its last cluster has left, the shared store loses its credentials, so new regions must not default to it. */
export function forgetAbandonedSharedStore(fleet: FleetDir): void {
  const plan = fleet.read();
  if (plan.checkpoints === undefined || !hasOnlyOwnStores(plan)) return;
  fleet.write({ ...plan, checkpoints: undefined });
  note(`No cluster is left in ${plan.checkpoints}, so the fleet no longer has a shared store.`);
}

/**
 * Chooses and saves the secrets for a cluster's move to `store`. A repeated run keeps those of the first. A cluster that
 * moves with the fleet's URL keeps its credentials, and also its key unless a flag asks for a new one.
 */
export async function prepareOwnStoreForMove(
  fleet: FleetDir,
  { cluster, store, isWithFleet }: { readonly cluster: string; readonly store: string; readonly isWithFleet: boolean },
  flags: OwnStoreFlags,
  progress: MoveProgress,
): Promise<KeyRing> {
  const secrets = fleet.secretsOf(cluster);
  const savedKey = secrets.keys.readPreparedFor(store);
  const request = isWithFleet ? requestOf(flags) : keyRequestOf(flags, savedKey ?? progress.currentKey);
  const key = must(await chooseKeyForMove(request, { ...progress, newStore: store, savedKey }), "a key");
  if (!isWithFleet && !progress.isAlreadyCopied && isSameKey(key, progress.currentKey))
    throw new AppError("sealing-mismatch", `this is the key of the store that ${cluster} leaves`, {
      hint: "A cluster that moves alone needs a new key. Omit --checkpoint-key to generate one.",
    });
  assertUnsharedKey(fleet, key, cluster);
  const own = fleet.read().own_stores?.[cluster] ?? store;
  const keepsFollowing = isWithFleet && secrets.savedCredentials(own) === "fleet";
  const credentials = keepsFollowing ? "fleet" : chooseCredentials(fleet, cluster, store, flags);
  if (!progress.isAlreadyCopied && credentials === undefined && takesCredentials(store))
    assertRoleCanBeTested(fleet, cluster);
  secrets.prepare(store, key, credentials);
  return key;
}

/** Running agents prefer the credentials from their join bundles to a role, but the move's bundles would delete those. */
function assertRoleCanBeTested(fleet: FleetDir, cluster: string): void {
  const own = fleet.read().own_stores?.[cluster];
  if (
    !hasS3Identity(own === undefined ? fleet.variables() : fleet.secretsOf(cluster).variables(own, fleet.variables()))
  )
    return;
  const where = clusterFlag(cluster);
  throw new AppError("bad-request", `the agents of ${cluster} would use their current credentials instead of a role`, {
    hint: `Move with a temporary key for the new store, in --credentials FILE. Then run \`patina fleet set-store ${where} --no-credentials\` and \`patina fleet renew ${where} --ssh\`.`,
  });
}

function takesCredentials(store: string): boolean {
  const { protocol, searchParams } = new URL(store);
  return protocol === "s3:" && !searchParams.has("profile");
}

/** A cluster's own store always has a key. Without a flag, it is of the same kind as `model`, or else encrypts. */
function keyRequestOf(flags: KeyFlags, model: KeyRing | undefined): KeyRequest {
  const request = requestOf(flags);
  return request.kind === "none" ? { kind: "generate", mode: model?.mode ?? "encrypted" } : request;
}

/** Without a flag, the cluster keeps the credentials that are saved for it. Only its store below the fleet's URL gets the fleet's. */
function chooseCredentials(
  fleet: FleetDir,
  cluster: string,
  store: string,
  { credentials: file }: OwnStoreFlags,
): StoreCredentials {
  if (typeof file === "string") {
    if (!takesCredentials(store))
      throw new AppError("bad-request", `${store} would not use the credentials in ${file}`, {
        hint: "--credentials needs an s3:// URL without profile=.",
      });
    const given = readCredentialsFile(file);
    noteSharedAccessKey(fleet, cluster, given);
    return given;
  }
  if (file === false) return undefined;
  const { own_stores: ownStores, cluster_stores: clusterStores } = fleet.read();
  const own = ownStores?.[cluster];
  const secrets = fleet.secretsOf(cluster);
  const hasFleets = own === undefined || secrets.savedCredentials(own) === "fleet";
  if (hasFleets && isClusterStore(clusterStores?.url, cluster, store)) return "fleet";
  if (!takesCredentials(store)) return undefined;
  const saved = secrets.credentials(store) ?? secrets.credentials(own ?? store);
  const losesSharedKey = hasFleets && fleet.variables()?.["AWS_ACCESS_KEY_ID"] !== undefined;
  if (saved !== undefined || !losesSharedKey) return saved;
  throw new AppError(
    "bad-request",
    `${cluster} needs its own credentials, because its hosts will not get the fleet's`,
    {
      hint: "Add --credentials FILE, or --no-credentials if the hosts have a role.",
    },
  );
}

function noteSharedAccessKey(fleet: FleetDir, cluster: string, { accessKeyId }: S3Credentials): void {
  const otherIds = Object.entries(fleet.read().own_stores ?? {})
    .filter(([other]) => other !== cluster)
    .map(([other, store]) => fleet.secretsOf(other).credentials(store)?.accessKeyId);
  if ([fleet.variables()?.["AWS_ACCESS_KEY_ID"], ...otherIds].includes(accessKeyId))
    note(
      `Another store of the fleet has the same access key, so other clusters' hosts can reach the store of ${cluster}.`,
    );
}
