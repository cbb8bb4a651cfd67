/**
 * The tests of `patina checkpoint doctor` that apply only to S3. They check that the server verifies the checksum of an
 * upload. They also read the bucket's settings (versioning, object lock and lifecycle rules), to see whether
 * checkpoints are protected against accidental deletion and whether leftovers are cleaned up.
 */
import type { DefaultRetention, LifecycleRule, ObjectLockConfiguration } from "@aws-sdk/client-s3";
import { ignoredProxyWarning } from "../s3/ignored-proxy.ts";
import { nameOf } from "../s3/s3-error.ts";
import type { S3ObjectStore } from "../s3/s3-object-store.ts";
import { s3Sdk } from "../s3/sdk.ts";
import { advice, bad, good, type Probe } from "./examination.ts";
import { judgeExpiry, judgeOldVersions } from "./expiry-rules.ts";

const WRONG_MD5 = Buffer.alloc(16).toString("base64");

/** Versioning can never be removed from a bucket, so the operator should try it on another bucket first. */
const TRY_FIRST =
  "Before you turn it on, run `patina checkpoint doctor` on a spare bucket that has it: with versioning, Ceph ignores If-None-Match";

/** Runs all S3 tests. `key` is an unused key for a test upload. */
export async function examineBucket(store: S3ObjectStore, key: string): Promise<Probe[]> {
  const proxyWarning = ignoredProxyWarning(store.url);
  const { prefix } = store.place;
  const oldVersions = async (): Promise<Omit<Probe, "question">> =>
    (await versioningOf(store)) === undefined
      ? good("the bucket keeps none")
      : judgeOldVersions(await lifecycleRules(store), prefix);
  return [
    ...(proxyWarning === undefined ? [] : [{ question: "proxy", ...advice(proxyWarning) }]),
    await probeUploadChecksum(store, key),
    await probeSetting("versioning", () => versioning(store)),
    await probeSetting("old versions", oldVersions),
    await probeSetting("object lock", () => objectLock(store)),
    await probeSetting("stale uploads", async () => staleUploads(await lifecycleRules(store))),
    await probeSetting("expiry", async () => judgeExpiry(await lifecycleRules(store), prefix)),
  ];
}

/**
 * Checks one bucket setting. Credentials for writing may lack permission to read settings, so a failure is only advice.
 */
async function probeSetting(question: string, ask: () => Promise<Omit<Probe, "question">>): Promise<Probe> {
  const adviseManualCheck = (error: unknown): Omit<Probe, "question"> =>
    advice(`this setting of the bucket cannot be read (${codeOf(error)}), so check it yourself`);
  return { question, ...(await ask().catch(adviseManualCheck)) };
}

/** Uploads an object with a deliberately wrong MD5 digest, which the server must reject. */
async function probeUploadChecksum({ client, place }: S3ObjectStore, key: string): Promise<Probe> {
  const question = "checks Content-MD5";
  const condition = place.isCreateOnly ? { IfNoneMatch: "*" } : {};
  const name = { Bucket: place.bucket, Key: place.prefix + key };
  const request = { ...name, ...condition, Body: Buffer.from("x"), ContentMD5: WRONG_MD5 };
  try {
    await client.send(new (s3Sdk().PutObjectCommand)(request));
    return { question, ...bad("it took bytes that do not match their digest") };
  } catch (error) {
    if (/^(Bad|Invalid)Digest$/.test(nameOf(error)))
      return { question, ...good("bytes that do not match their digest are refused") };
    return { question, ...bad(`refused for another reason: ${nameOf(error)}`) };
  }
}

/**
 * Returns undefined if versioning was never enabled. A bucket with suspended versioning still keeps its old versions.
 */
async function versioningOf({ client, place }: S3ObjectStore): Promise<string | undefined> {
  return (await client.send(new (s3Sdk().GetBucketVersioningCommand)({ Bucket: place.bucket }))).Status;
}

async function versioning(store: S3ObjectStore): Promise<Omit<Probe, "question">> {
  const status = await versioningOf(store);
  if (status !== "Enabled") {
    const found = `${status === undefined ? "off" : "suspended"}: deleted objects cannot be recovered`;
    return advice(mayVersioningBreakCreateOnly(store) ? `${found}. ${TRY_FIRST}` : found);
  }
  // `lastOverwriteError` is set if the server overwrote an object when the store last tested its create-only writes.
  return store.createOnly?.lastOverwriteError === undefined
    ? good("on: deleted objects can be recovered")
    : advice("on, which is the likely reason why the server ignores If-None-Match");
}

/**
 * Whether enabling versioning could break create-only writes, as it does on Ceph. Amazon (which needs no `endpoint`)
 * respects If-None-Match even with versioning, and a URL with `create_only=0` does not rely on that header.
 */
function mayVersioningBreakCreateOnly({ place }: S3ObjectStore): boolean {
  return place.endpoint !== undefined && place.isCreateOnly;
}

/** Patina sets no retention period on its objects, so they are locked only if the bucket has a default retention. */
async function objectLock(store: S3ObjectStore): Promise<Omit<Probe, "question">> {
  const { ObjectLockEnabled: state, Rule: rule } = await lockOf(store);
  const risk = "credentials that may delete can delete everything";
  if (state !== "Enabled") {
    const isRisky = mayVersioningBreakCreateOnly(store) && (await versioningOf(store)) !== "Enabled";
    return advice(`off: ${risk}${isRisky ? ". Object lock turns versioning on, so see that advice first" : ""}`);
  }
  const retentionText = retentionIn(rule?.DefaultRetention);
  return retentionText === undefined
    ? advice(`on, but the bucket has no default retention, so nothing is locked: ${risk}`)
    : good(`on: each version is locked for ${retentionText}`);
}

async function lockOf({ client, place }: S3ObjectStore): Promise<ObjectLockConfiguration> {
  try {
    const command = new (s3Sdk().GetObjectLockConfigurationCommand)({ Bucket: place.bucket });
    return (await client.send(command)).ObjectLockConfiguration ?? {};
  } catch (error) {
    // S3 reports a bucket without object lock as an error, whose code differs between servers.
    if (/^ObjectLockConfigurationNotFound|^NoSuchObjectLock/.test(codeOf(error))) return {};
    throw error;
  }
}

function retentionIn({ Mode: mode, Days: days = 0, Years: years = 0 }: DefaultRetention = {}): string | undefined {
  const [count, unit] = days > 0 ? [days, "day"] : [years, "year"];
  if (mode === undefined || count <= 0) return undefined;
  return `${count} ${unit}${count === 1 ? "" : "s"}, in ${mode.toLowerCase()} mode`;
}

async function lifecycleRules({ client, place }: S3ObjectStore): Promise<LifecycleRule[]> {
  try {
    return (
      (await client.send(new (s3Sdk().GetBucketLifecycleConfigurationCommand)({ Bucket: place.bucket }))).Rules ?? []
    );
  } catch (error) {
    if (codeOf(error) === "NoSuchLifecycleConfiguration") return [];
    throw error;
  }
}

function staleUploads(rules: readonly LifecycleRule[]): Omit<Probe, "question"> {
  return rules.some(
    ({ Status, AbortIncompleteMultipartUpload }) => Status === "Enabled" && AbortIncompleteMultipartUpload,
  )
    ? good("a lifecycle rule aborts them")
    : advice("no lifecycle rule aborts them; Patina makes none, other programs may");
}

function codeOf(error: unknown): string {
  const { Code, name } = error as { Code?: string; name?: string };
  return Code ?? name ?? "";
}
