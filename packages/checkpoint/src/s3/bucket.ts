/**
 * Sends the S3 requests of `S3ObjectStore` to one bucket, and validates each response.
 *
 * Bodies are buffers rather than streams, so that every request can be retried. Each PUT carries Content-MD5, which
 * every server checks, and the data of each PUT and GET is compared with the response's ETag, provided that the ETag is
 * an MD5 digest.
 *
 * An operation that needs several requests retries each of them separately. A server may close its connection after any
 * response, so restarting the whole operation could run into a closed connection at the same step every time.
 */
import { createHash } from "node:crypto";
import type { S3Client } from "@aws-sdk/client-s3";
import type { ObjectFacts, StoredObject } from "../object-store.ts";
import { yieldingSlices } from "../yielding-slices.ts";
import { checkDigest, factsInHeadReply, nextPageToken, objectsIn, readBody } from "./replies.ts";
import type { Attempt } from "./retries.ts";
import { isLockRefusal, nameOf, statusOf } from "./s3-error.ts";
import type { S3Limits } from "./s3-limits.ts";
import type { S3Location } from "./s3-url.ts";
import { s3Sdk } from "./sdk.ts";

/** One page of a listing. `next` is the token for the following page, if there is one. */
export interface Page {
  /** The keys are relative to the store's prefix. The page may include objects that other programs wrote. */
  readonly objects: readonly StoredObject[];
  readonly next: string | undefined;
}

interface PageRange {
  /** The `next` of the page before. */
  readonly from?: string | undefined;
  /** The first page starts after this key. */
  readonly after?: string | undefined;
  readonly most: number;
}

/** Sends one request, and retries it as necessary. */
export type Send = <T>(request: Attempt<T>) => Promise<T>;

/** `unsure` means that the object exists, and that an earlier attempt whose response was lost may have created it. */
type Written = "created" | "exists" | "unsure";

interface ReadObject {
  readonly bytes: Uint8Array;
  readonly writeId: string | undefined;
}

/** The name of the metadata that tells apart two writes of the same bytes. */
const WRITE_ID = "patina-write";

/**
 * The key of the object that tests If-None-Match. `checkKey` rejects this name, so no checkpoint uses it, and listings
 * omit it. The object is never deleted, so that writers need no permission to delete.
 */
export const CREATE_ONLY_PROBE = ".create-only";

/** Throws the SDK's errors, and those of `request-errors.ts` for invalid replies that the SDK accepts. */
// Not `Bucket`: TypeScript 7.1 would compile the key `Bucket` of the requests to an alias of the class.
export class S3Bucket {
  readonly #sdk = s3Sdk();
  readonly #client: S3Client;
  readonly #storeLocation: S3Location;
  readonly #limits: S3Limits;

  constructor(client: S3Client, storeLocation: S3Location, limits: S3Limits) {
    this.#client = client;
    this.#storeLocation = storeLocation;
    this.#limits = limits;
  }

  /**
   * Creates an object unless it exists. If a response was lost, it reads the existing object to find out whether this
   * call created it. It compares the bytes, and also `writeId` if the object has one. `writeId` must be unique to this
   * call.
   */
  async put(key: string, bytes: Uint8Array, send: Send, writeId?: string): Promise<"created" | "exists"> {
    const outcome = await this.write(key, bytes, send, writeId);
    if (outcome !== "unsure") return outcome;
    const stored = await this.#getOrConfirmAbsent(key, send);
    if (stored === undefined) return "exists"; // It has been deleted since, so nothing shows that it was ours.
    // An object without a write id is judged by its bytes alone.
    const mayBeOurs = stored.writeId === undefined || stored.writeId === writeId;
    return mayBeOurs && Buffer.compare(stored.bytes, bytes) === 0 ? "created" : "exists";
  }

  /** Like `put`, but returns `unsure` instead of finding out who created an existing object. */
  async write(key: string, bytes: Uint8Array, send: Send, writeId?: string): Promise<Written> {
    const body = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const hash = createHash("md5");
    for await (const slice of yieldingSlices(body)) hash.update(slice);
    const digest = hash.digest();
    const request = {
      ...this.#bucketAndKey(key),
      Body: body,
      ContentMD5: digest.toString("base64"),
      ...(this.#storeLocation.isCreateOnly && { IfNoneMatch: "*" }),
      ...(writeId !== undefined && { Metadata: { [WRITE_ID]: writeId } }),
    };
    return send(async (abortSignal, isRepeat) => {
      try {
        const reply = await this.#client.send(new this.#sdk.PutObjectCommand(request), { abortSignal });
        checkDigest(reply.ETag, reply.ServerSideEncryption, digest.toString("hex"));
        return "created";
      } catch (error) {
        if (!(await this.#failedBecauseExists(key, error, abortSignal))) throw error;
        return isRepeat ? "unsure" : "exists";
      }
    });
  }

  async #failedBecauseExists(key: string, putError: unknown, abortSignal: AbortSignal): Promise<boolean> {
    // Status 412 means that If-None-Match found an existing object.
    if (statusOf(putError) === 412) return true;
    // R2 checks its lock rules before If-None-Match. Confirm that the object exists, or the write would be lost.
    if (isLockRefusal(putError)) return (await this.#getObject(key, abortSignal)) !== undefined;
    // R2 and Google accept one write per key per second, so the loser of a race may get 429 instead of 412.
    if (statusOf(putError) !== 429) return false;
    if (key === CREATE_ONLY_PROBE) return false; // Throttling does not show that the server respects If-None-Match.
    const existing = await this.#getObject(key, abortSignal).catch(() => undefined);
    return existing !== undefined;
  }

  async get(key: string, send: Send): Promise<Uint8Array | undefined> {
    return (await this.#getOrConfirmAbsent(key, send))?.bytes;
  }

  /**
   * A HEAD response has no body that names the error. A 404 may mean a missing bucket, a 403 may mean anything, and
   * both may come from a server that is not S3. After such a response, the method asks again with LIST, whose errors
   * are precise.
   */
  async head(key: string, send: Send): Promise<ObjectFacts | undefined> {
    const firstOutcome = await send(async (signal) =>
      this.#headObject(key, signal).catch((error: unknown) => {
        const status = statusOf(error);
        if (status === 404) return "missing" as const;
        if (status === 400 || status === 403) return "refused" as const;
        throw error;
      }),
    );
    if (firstOutcome !== "missing" && firstOutcome !== "refused") return firstOutcome;
    const listed = await this.#findByListing(key, send);
    if (listed === undefined) return undefined;
    // The object exists after all. After a 404, another writer must have just created it.
    if (firstOutcome === "missing") return { bytes: listed.bytes, modifiedAtMs: listed.modifiedAtMs };
    // Some servers refuse a HEAD of a missing object, so ask again now that it exists. A real denial throws.
    return send(async (signal) => this.#headObject(key, signal));
  }

  async list(prefix: string, { from, after, most }: PageRange, abortSignal: AbortSignal): Promise<Page> {
    const { bucket, prefix: storePrefix } = this.#storeLocation;
    const isFirstPage = from === undefined;
    const page = await this.#client.send(
      new this.#sdk.ListObjectsV2Command({
        Bucket: bucket,
        Prefix: storePrefix + prefix,
        MaxKeys: most,
        ContinuationToken: from,
        StartAfter: isFirstPage && after !== undefined ? storePrefix + after : undefined,
      }),
      { abortSignal },
    );
    const next = nextPageToken(page, from);
    return { objects: objectsIn(page, storePrefix.length), next };
  }

  async delete(key: string, abortSignal: AbortSignal): Promise<void> {
    try {
      await this.#client.send(new this.#sdk.DeleteObjectCommand(this.#bucketAndKey(key)), { abortSignal });
    } catch (error) {
      // Google returns NoSuchKey where S3 reports success, for example on a retry after a lost response.
      if (nameOf(error) !== "NoSuchKey") throw error;
    }
  }

  async isVersioned(abortSignal: AbortSignal): Promise<boolean> {
    const command = new this.#sdk.GetBucketVersioningCommand({ Bucket: this.#storeLocation.bucket });
    return (await this.#client.send(command, { abortSignal })).Status === "Enabled";
  }

  /**
   * Reads an object. If the permission to list is limited to a prefix, Ceph returns AccessDenied for a missing object.
   * That error counts as absence only if a LIST succeeds and lacks the key. Otherwise the method reads again, since the
   * object may have been created in between.
   */
  async #getOrConfirmAbsent(key: string, send: Send): Promise<ReadObject | undefined> {
    const firstOutcome = await send(async (signal) =>
      this.#getObject(key, signal).catch((error: unknown) => {
        if (nameOf(error) !== "AccessDenied") throw error;
        return "denied" as const;
      }),
    );
    if (firstOutcome !== "denied") return firstOutcome;
    if ((await this.#findByListing(key, send)) === undefined) return undefined;
    return send(async (signal) => this.#getObject(key, signal));
  }

  /**
   * Looks up one key with LIST. The first result is enough, because a key sorts before all longer keys that start with
   * it. An empty page that has a continuation token does not prove that the key is missing.
   */
  async #findByListing(key: string, send: Send): Promise<StoredObject | undefined> {
    for (let from: string | undefined; ;) {
      const range = { from, most: 1 };
      const { objects, next } = await send(async (signal) => this.list(key, range, signal));
      if (objects.length > 0 || next === undefined) return objects.find((object) => object.key === key);
      from = next;
    }
  }

  async #getObject(key: string, abortSignal: AbortSignal): Promise<ReadObject | undefined> {
    try {
      const reply = await this.#client.send(new this.#sdk.GetObjectCommand(this.#bucketAndKey(key)), { abortSignal });
      return { bytes: await readBody(reply, this.#limits, abortSignal), writeId: reply.Metadata?.[WRITE_ID] };
    } catch (error) {
      if (nameOf(error) === "NoSuchKey") return undefined;
      throw error;
    }
  }

  async #headObject(key: string, abortSignal: AbortSignal): Promise<ObjectFacts> {
    const reply = await this.#client.send(new this.#sdk.HeadObjectCommand(this.#bucketAndKey(key)), { abortSignal });
    return factsInHeadReply(reply);
  }

  #bucketAndKey(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#storeLocation.bucket, Key: this.#storeLocation.prefix + key };
  }
}
