/**
 * Tests whether the access key of one store opens the fleet's other stores, and whether their keys open this store.
 * Each request is a LIST or a GET of one byte, and is sent once, with an explicit key, so that the SDK never looks for
 * other credentials.
 *
 * Every key first lists its own store. That shows that the key works, since some servers answer a deleted key with a
 * plain denial. It also finds an object for the other keys to read, since a server may deny a GET of a missing object
 * even to a key that may read.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import { forEachConcurrent } from "../for-each-concurrent.ts";
import { S3Bucket } from "../s3/bucket.ts";
import { createS3Client, type S3Credentials } from "../s3/s3-client.ts";
import { nameOf, s3Error, statusOf } from "../s3/s3-error.ts";
import { DEFAULT_S3_LIMITS } from "../s3/s3-limits.ts";
import { parseS3Url, type S3Location } from "../s3/s3-url.ts";
import { s3Sdk } from "../s3/sdk.ts";
import { type Access, type FleetStore, judgeAccess, planComparisons, type Reach, unknown } from "./access-verdict.ts";
import type { Probe } from "./examination.ts";

export const ACCESS_REQUEST_MS = 10_000;
const STORES_AT_ONCE = 8;
/** The folder of the checkpoints. */
const FOLDER = "v1/";
/** More than one, because a listing can begin with empty objects that stand for folders. */
const LISTED_MAX = 10;

interface Listing {
  readonly access: Access;
  /** The key of an object that exists and is not empty. */
  readonly sample?: string | undefined;
}

/** A store, and what its own key has listed there. */
interface Side extends FleetStore {
  readonly own: Listing | undefined;
}

/** Returns one probe for each direction, or none if there is no other store. A failed request never throws. */
export async function probeAccess(
  store: FleetStore,
  others: readonly FleetStore[],
  requestMs = ACCESS_REQUEST_MS,
): Promise<Probe[]> {
  if (others.length === 0) return [];
  const plan = planComparisons(store, others);
  const results: { name: string; to: Reach; from: Reach }[] = [];
  let own: Promise<Side> | undefined;
  await forEachConcurrent(plan.entries(), STORES_AT_ONCE, async ([at, { other, obstacle }]) => {
    if (obstacle !== undefined) return void (results[at] = { name: other.name, to: obstacle, from: obstacle });
    own ??= withOwnListing(store, requestMs);
    const [here, there] = await Promise.all([own, withOwnListing(other, requestMs)]);
    const [to, from] = await Promise.all([reachOf(here, there, requestMs), reachOf(there, here, requestMs)]);
    results[at] = { name: other.name, to, from };
  });
  return (["to", "from"] as const).map((direction) =>
    judgeAccess(
      direction,
      results.map((result) => ({ name: result.name, reach: result[direction] })),
    ),
  );
}

async function withOwnListing(store: FleetStore, requestMs: number): Promise<Side> {
  const { url, credentials } = store;
  return { ...store, own: credentials && (await list({ url, credentials, requestMs })) };
}

async function reachOf({ credentials, own }: Side, target: Side, requestMs: number): Promise<Reach> {
  if (credentials === undefined || own === undefined)
    return unknown("no saved access key is available, and roles, profiles and your shell's keys are never tested");
  if (own.access.kind !== "allowed") {
    const reason = own.access.kind === "unknown" ? own.access.reason : "access denied";
    return unknown(`the saved key cannot list its own store: ${reason}`);
  }
  const request = { url: target.url, credentials, requestMs };
  const listing = await list(request);
  const sample = target.own?.sample ?? listing.sample;
  if (sample !== undefined) return { kind: "tested", list: listing.access, read: await read(request, sample) };
  const isEmpty = [listing, target.own].some((it) => it?.access.kind === "allowed");
  const reason = isEmpty ? "the store has no checkpoint yet" : "no saved key can find an object to read";
  return { kind: "tested", list: listing.access, read: unknown(reason) };
}

interface Request {
  readonly url: string;
  readonly credentials: S3Credentials;
  readonly requestMs: number;
}

async function list(request: Request): Promise<Listing> {
  let sample: string | undefined;
  const access = await send(request, async (client, place, signal) => {
    const { objects } = await new S3Bucket(client, place, DEFAULT_S3_LIMITS).list(FOLDER, { most: LISTED_MAX }, signal);
    sample = objects.find(({ bytes }) => bytes > 0)?.key;
  });
  return { access, sample };
}

/** `S3Bucket` would download the whole object, and follow a denial with a LIST. */
async function read(request: Request, key: string): Promise<Access> {
  return send(request, async (client, { bucket, prefix }, abortSignal) => {
    const command = new (s3Sdk().GetObjectCommand)({ Bucket: bucket, Key: prefix + key, Range: "bytes=0-0" });
    const { Body: body } = await client.send(command, { abortSignal });
    (body as { destroy?: () => void } | undefined)?.destroy?.();
  });
}

async function send(
  { url, credentials, requestMs }: Request,
  work: (client: S3Client, place: S3Location, signal: AbortSignal) => Promise<void>,
): Promise<Access> {
  const place = { ...parseS3Url(url), profile: undefined };
  // The SDK adds fields to the object with the credentials.
  const client = createS3Client(place, DEFAULT_S3_LIMITS, () => undefined, { ...credentials });
  try {
    await work(client, place, AbortSignal.timeout(requestMs));
    return { kind: "allowed" };
  } catch (thrown) {
    // A 403 with any other name may come from a gateway, or be about the key itself.
    if (statusOf(thrown) === 403 && nameOf(thrown) === "AccessDenied") return { kind: "denied" };
    const context = { verb: "test", key: "", url, bucket: place.bucket, skewMs: undefined, earlier: undefined };
    const { code } = s3Error(thrown, context);
    const isVague = code === "object-store" || code === "object-store-access-denied";
    return unknown(isVague ? `${nameOf(thrown)}, with status ${statusOf(thrown) ?? "none"}` : code);
  } finally {
    client.destroy();
  }
}
