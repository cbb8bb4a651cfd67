/**
 * Checks the checkpoint store, the bucket or directory in which a whole cluster keeps its backups, before an agent
 * starts. A fault that ends the check is thrown. Other problems, and notes, are returned as findings.
 */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { PatinaClient } from "@patina/api/client";
import { openStore, type Patience, S3_LIMITS, storeLocationOf } from "@patina/backup";
import { AppError } from "@patina/base";
import {
  assertNoBackupBeside,
  type Claimant,
  enclosingUrl,
  foreignStoreError,
  ignoredProxyWarning,
  isLocked,
  manifestKey,
  type ObjectStore,
  checkOwnership,
  openObjectStore,
  splitStorePath,
} from "@patina/checkpoint";
import { API } from "@patina/contract";
import type { DaemonConfig } from "@patina/daemon";
import { parseAddress } from "@patina/system";
import { type Finding, note, problem } from "../finding.ts";
import { checkDirectoryStore, type AccessTest } from "./directory-store.ts";
import { otherSeeds } from "./network.ts";

const PEER_TIMEOUT_MS = 3000;

export type MemberConfig = Pick<DaemonConfig, "cluster" | "gossip" | "api">;

/**
 * Checks that the checkpoint store is usable, does not belong to another fleet, and is the store that the peers use.
 *
 * @param peerConfig How to reach the cluster's other agents. If undefined, they are not asked.
 * @param fleetIdentity This fleet's CAs, to compare with the store's recorded owner. If undefined, that is skipped.
 * @param getWriteTest Only for a directory: as which Unix user to try writing, and whether a denial fails the check.
 */
export async function checkStore(
  { checkpoint, cluster, node_dir = "" }: Pick<DaemonConfig, "checkpoint" | "cluster"> & { readonly node_dir?: string },
  peerConfig: MemberConfig | undefined,
  fleetIdentity: Claimant | undefined,
  retryPolicy: Patience,
  getWriteTest: () => AccessTest,
): Promise<readonly Finding[]> {
  if (checkpoint === undefined) return [note("checkpoint store", "there is none, so a lost region cannot be restored")];
  const { retention } = checkpoint;
  const { store: url, ...secrets } = await storeLocationOf({ node_dir, checkpoint, gossip: peerConfig?.gossip });
  const objects = await openStore(
    { ...secrets, store: url, cluster: cluster.name },
    { patience: retryPolicy, isForAgent: true },
  );

  // These checks apply to buckets and directories alike.
  const runGeneralChecks = async (): Promise<readonly Finding[]> => {
    // This throws if the store is unreachable or denies access. The prefix has no objects, so the listing is quick.
    await objects.list(`v1/${cluster.name}/check/`);
    const ownership = fleetIdentity && (await checkOwnership(objects, cluster.name, fleetIdentity));
    if (ownership === "foreign") throw foreignStoreError(objects, cluster.name);
    await assertNoBackupBeside(objects, cluster.name, (at) =>
      openObjectStore(at, { credentials: secrets.credentials, s3Limits: S3_LIMITS[retryPolicy] }),
    );
    // Write a test object only to a bucket that is known to be this fleet's.
    const permissionFindings =
      ownership === "own" && url.startsWith("s3:") ? await checkPermissions(objects, cluster.name, retention) : [];
    const warnings = warningsAbout(url, objects);
    const peerFindings = peerConfig === undefined ? [] : await checkPeersUseStore(objects, peerConfig);
    return [...warnings, ...permissionFindings, ...peerFindings];
  };
  if (!url.startsWith("file:")) return runGeneralChecks();

  // A directory also gets a test write as the agent's Unix user. The general checks are passed as a function because
  // they may have to be repeated as that user: an NFS server can deny root.
  const directory = fileURLToPath(url);
  const { volume } = splitStorePath(directory);
  if (existsSync(volume)) return checkDirectoryStore(directory, cluster.name, getWriteTest(), runGeneralChecks);
  const hint =
    "Create it on a volume that all agents share, as ops/guide/operate/backups.md#using-a-shared-directory shows.";
  return [problem("checkpoint store", `checkpoint.store: ${enclosingUrl(url) ?? url} does not exist`, hint)];
}

/** Writes, reads and deletes a test object, as the agent will. If deleting is denied, the small object remains. */
async function checkPermissions(objects: ObjectStore, cluster: string, retention: string): Promise<readonly Finding[]> {
  const key = `v1/${cluster}/check.json`;
  await objects.putIfAbsent(key, Buffer.from("{}"));
  await objects.get(key);
  try {
    await objects.delete(key);
    return [];
  } catch (thrown) {
    if (isLocked(thrown))
      return [note("checkpoint store", `${objects.url} has a lock rule, so checkpoints stay until their locks expire`)];
    if (!(thrown instanceof AppError && thrown.code === "object-store-access-denied")) throw thrown;
    const text = `checkpoint.retention is "${retention}", but this host may not delete in ${objects.url}`;
    const hint =
      'Allow it, or set "none" (`patina fleet init --retention none`, then `patina fleet renew`) and run `patina checkpoint prune --yes` daily.';
    return retention === "none" ? [] : [problem("checkpoint store", text, hint)];
  }
}

function warningsAbout(url: string, objects: Awaited<ReturnType<typeof openStore>>): Finding[] {
  const notes: Finding[] = [];
  // The environment may name a proxy that is not used for this store.
  const proxyWarning = ignoredProxyWarning(url);
  if (proxyWarning !== undefined) notes.push(note("checkpoint store", proxyWarning));
  // Some stores overwrite an object even on a create-only write. The agent can run with such a store, and `patina
  // status` reports the fault. Report only a note, because a problem would keep the host from joining.
  const fault = objects.createOnly?.lastOverwriteError;
  if (fault !== undefined) notes.push({ ...note("checkpoint store", fault.message), hint: fault.hint });
  return notes;
}

/** Checks that the peers use this store: asks a peer for its newest checkpoint, and looks for that checkpoint here. */
async function checkPeersUseStore(
  objects: ObjectStore,
  { cluster, gossip, api }: MemberConfig,
): Promise<readonly Finding[]> {
  const scheme = api.advertise?.startsWith("https:") === true ? "https" : "http";
  for (const seed of otherSeeds(gossip)) {
    // Guess the seed's API port: a cluster's agents normally all use the same one.
    const url = `${scheme}://${seed.slice(0, seed.lastIndexOf(":"))}:${parseAddress(api.address).port}`;
    const client = new PatinaClient(url, { timeoutMs: PEER_TIMEOUT_MS });
    const answer = await client.call(API.listCheckpointNotes).catch(() => undefined);
    if (answer === undefined) continue;
    // `answer.notes` is the peer's list of checkpoints. Skip the `verified` entries, which record test restores.
    const newest = answer.notes.filter(({ level }) => level !== "verified").toSorted((a, b) => b.atMs - a.atMs)[0];
    if (newest === undefined) return [];
    if ((await objects.head(manifestKey(cluster.name, newest.manifest))) !== undefined) return [];
    throw new AppError("config-invalid", `${objects.url} lacks checkpoint ${newest.manifest}, which ${url} knows`, {
      hint: "All agents of a cluster need the same checkpoint.store. If they have it, see ops/runbooks/lost-bucket.md.",
    });
  }
  return [note("checkpoint store", "no other agent answers, so it was not compared with theirs")];
}
