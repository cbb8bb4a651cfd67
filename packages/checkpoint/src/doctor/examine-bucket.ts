/**
 * Checks that only apply to S3: whether the server verifies uploads, and whether the bucket is protected against mistakes and
 * leftovers.
 */
import type { LifecycleRule } from "@aws-sdk/client-s3";
import { ignoredProxy } from "../s3/ignored-proxy.js";
import { nameOf } from "../s3/s3-error.js";
import type { S3ObjectStore } from "../s3/s3-object-store.js";
import { s3Sdk } from "../s3/sdk.js";
import { advice, bad, good, type Probe, probe } from "./examination.js";
import { judgeExpiry, judgeOldVersions } from "./expiry-rules.js";

const WRONG_MD5 = Buffer.alloc(16).toString("base64");

/** Reading a bucket's settings needs rights that a writer may lack, so a refusal is only advice. */
export async function examineBucket(store: S3ObjectStore, key: string): Promise<Probe[]> {
  const proxy = ignoredProxy(store.url);
  const { prefix } = store.place;
  const oldVersions = async (): Promise<Omit<Probe, "question">> =>
    (await versioningOf(store)) === undefined
      ? good("the bucket keeps none")
      : judgeOldVersions(await lifecycleRules(store), prefix);
  return [
    ...(proxy === undefined ? [] : [{ question: "proxy", ...advice(proxy) }]),
    await checksContent(store, key),
    await probe("versioning", () => versioning(store), "advice"),
    await probe("old versions", oldVersions, "advice"),
    await probe("object lock", () => objectLock(store), "advice"),
    await probe("stale uploads", async () => staleUploads(await lifecycleRules(store)), "advice"),
    await probe("expiry", async () => judgeExpiry(await lifecycleRules(store), prefix), "advice"),
  ];
}

async function checksContent({ client, place }: S3ObjectStore, key: string): Promise<Probe> {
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

/** Undefined for a bucket that has never had versions. One that has suspended them keeps those that it has. */
async function versioningOf({ client, place }: S3ObjectStore): Promise<string | undefined> {
  return (await client.send(new (s3Sdk().GetBucketVersioningCommand)({ Bucket: place.bucket }))).Status;
}

async function versioning(store: S3ObjectStore): Promise<Omit<Probe, "question">> {
  return (await versioningOf(store)) === "Enabled"
    ? good("on: deleted objects can be recovered")
    : advice("off: deleted objects cannot be recovered");
}

async function objectLock({ client, place }: S3ObjectStore): Promise<Omit<Probe, "question">> {
  try {
    const { ObjectLockConfiguration } = await client.send(
      new (s3Sdk().GetObjectLockConfigurationCommand)({ Bucket: place.bucket }),
    );
    if (ObjectLockConfiguration?.ObjectLockEnabled === "Enabled") return good("on");
  } catch (error) {
    if (!/^ObjectLockConfigurationNotFound|^NoSuchObjectLock/.test(codeOf(error))) throw error;
  }
  return advice("off: credentials that may delete can delete everything");
}

async function lifecycleRules({ client, place }: S3ObjectStore): Promise<LifecycleRule[]> {
  try {
    return (
      (await client.send(new (s3Sdk().GetBucketLifecycleConfigurationCommand)({ Bucket: place.bucket }))).Rules ?? []
    );
  } catch (error) {
    if (codeOf(error) === "NoSuchLifecycleConfiguration") return [];
    throw new Error(`the bucket's lifecycle rules cannot be read (${codeOf(error)}), so check them yourself`, {
      cause: error,
    });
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
