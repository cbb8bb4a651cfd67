/**
 * An object store in a bucket of S3 or a compatible server. This class adds concurrency limits, timeouts, retries and
 * error codes to the raw requests in `bucket.ts`.
 *
 * Objects are created with If-None-Match, so that they are never overwritten. Before its first write, the store tests
 * whether the server respects that header. If it does not, writes fail, unless the caller allows them with
 * `toleratesRace`. With `create_only=0` in the store's URL, there is no test, and all writes are allowed.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import type { AppError } from "@patina/base";
import {
  checkKey,
  checkPrefix,
  isKey,
  type ListRange,
  type ObjectFacts,
  type ObjectStore,
  type StoredObject,
} from "../object-store.ts";
import { CREATE_ONLY_PROBE, S3Bucket, type Send } from "./bucket.ts";
import { ConcurrencyLimit } from "./concurrency-limit.ts";
import { CreateOnlyCheck } from "./create-only-check.ts";
import { CredentialRefresher } from "./credential-refresher.ts";
import { ignoredProxyWarning } from "./ignored-proxy.ts";
import { NotS3Error } from "./request-errors.ts";
import { type Attempt, Retries } from "./retries.ts";
import { createS3Client, type S3Credentials } from "./s3-client.ts";
import { s3Error } from "./s3-error.ts";
import { DEFAULT_S3_LIMITS, type S3Limits } from "./s3-limits.ts";
import type { S3Location } from "./s3-url.ts";

/**
 * From this size on, an upload has a timeout that depends on its size, instead of the idle timeout. The kernel and
 * proxies buffer megabytes at once, so a slow but healthy upload would look idle to this process.
 */
const LARGE_BYTES = 128 * 1024;
const NO_IDLE_TIMEOUT = 0;

/** The longest page that S3 sends. */
const PAGE_KEYS_MAX = 1000;

const WRITE_ID_BYTES = 12;

export interface S3Options {
  readonly limits?: Partial<S3Limits>;
  readonly credentials?: S3Credentials | undefined;
  /** This host's clock. It is used to state the clock difference when the server rejects a request's time. */
  readonly wallMs?: (() => number) | undefined;
  /**
   * Generates a random id for each write. If a response is lost and the retry finds that the object exists, the id
   * tells whose write created it. Without ids, two writers of the same bytes may both count as the creator.
   */
  readonly entropy?: ((bytes: number) => Uint8Array) | undefined;
  /** Whether a key may still be written if the server turns out to ignore If-None-Match. By default, no key may. */
  readonly toleratesRace?: ((key: string) => boolean) | undefined;
}

export class S3ObjectStore implements ObjectStore {
  readonly url: string;
  readonly client: S3Client;
  readonly place: S3Location;
  /** The test of If-None-Match. It is undefined if the URL has `create_only=0`. */
  readonly createOnly: CreateOnlyCheck | undefined;
  readonly #limits: S3Limits;
  readonly #bucket: S3Bucket;
  /** The same bucket through a second client, which has no idle timeout. It is created for the first large upload. */
  #largeUploads: S3Bucket | undefined;
  readonly #credentials: CredentialRefresher;
  readonly #retries: Retries;
  readonly #concurrency: ConcurrencyLimit;
  readonly #options: S3Options;
  /** The server's clock in the last reply, and how far this host's clock was ahead of it. */
  #serverMs: number | undefined;
  #skewMs: number | undefined;

  constructor(place: S3Location, options: S3Options = {}) {
    this.place = place;
    this.url = place.url;
    this.#limits = { ...DEFAULT_S3_LIMITS, ...options.limits };
    this.#concurrency = new ConcurrencyLimit(this.#limits.concurrency, this.#limits.waiting);
    this.#retries = new Retries(this.#limits);
    this.#options = options;
    const credentials = options.credentials && { ...options.credentials }; // The SDK adds fields to this object.
    this.client = createS3Client(place, this.#limits, ({ dateMs }) => this.#recordServerTime(dateMs), credentials);
    this.#credentials = new CredentialRefresher(this.client.config.credentials, place.profile, this.#limits.keysKeptMs);
    this.#bucket = new S3Bucket(this.client, place, this.#limits);
    const probe: Send = async (request) => this.#request("write", CREATE_ONLY_PROBE, request);
    this.createOnly = place.isCreateOnly ? new CreateOnlyCheck(this.url, this.#bucket, probe) : undefined;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    checkKey(key);
    const isCreateOnly = await this.#checkCreateOnly(key);
    // If the server would overwrite an existing object, checking first is the best that can be done.
    if (!isCreateOnly && (await this.head(key)) !== undefined) return "exists";
    const isLarge = bytes.length >= LARGE_BYTES;
    const bucket = isLarge ? this.#bucketForLargeUploads() : this.#bucket;
    const attemptMs = isLarge ? this.#largeUploadTimeoutMs(bytes.length) : this.#limits.attemptMs;
    const randomId = this.#options.entropy?.(WRITE_ID_BYTES);
    const writeId = randomId && Buffer.from(randomId).toString("hex");
    return bucket.put(key, bytes, async (request) => this.#request("write", key, request, attemptMs), writeId);
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    checkKey(key);
    return this.#bucket.get(key, async (request) => this.#request("read", key, request));
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    checkKey(key);
    return this.#bucket.head(key, async (request) => this.#request("look up", key, request));
  }

  async list(prefix: string, { after, most = Infinity }: ListRange = {}): Promise<StoredObject[]> {
    checkPrefix(prefix);
    const found: StoredObject[] = [];
    let continuationToken: string | undefined;
    do {
      const range = { from: continuationToken, after, most: Math.min(most, PAGE_KEYS_MAX) };
      const page = await this.#request("list", prefix, (signal) => this.#bucket.list(prefix, range, signal));
      // Filter again, so that the result is correct even if the server ignores `start-after`.
      found.push(...page.objects.filter(({ key }) => isKey(key) && key > (after ?? "")));
      continuationToken = page.next;
    } while (continuationToken !== undefined && found.length < most);
    return found.sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, most);
  }

  async delete(key: string): Promise<void> {
    checkKey(key);
    await this.#request("delete", key, (signal) => this.#bucket.delete(key, signal));
  }

  /** Reads the server's clock, by making a cheap request only for the Date header of its response. */
  async now(): Promise<number> {
    let nowMs = 0;
    const send: Send = async (request) =>
      this.#request("get the time for", "", async (...attempt) => {
        const reply = await request(...attempt);
        // `#recordServerTime` has just set `#serverMs` from the response's Date header.
        if (this.#serverMs === undefined) throw new NotS3Error("the reply has no Date");
        nowMs = this.#serverMs;
        return reply;
      });
    // A HEAD costs a twelfth of a LIST, but needs an extra LIST if the object is missing. The only object known to
    // exist is the probe that the test of If-None-Match leaves behind.
    const hasProbeObject = this.createOnly?.hasRun === true;
    if (hasProbeObject) await this.#bucket.head(CREATE_ONLY_PROBE, send);
    else await send(async (signal) => this.#bucket.list(CREATE_ONLY_PROBE, { most: 1 }, signal));
    return nowMs;
  }

  /** The name for an object that is addressed by its hash. Only an encrypted store disguises the hash. */
  contentName(sha256: string): string {
    return sha256;
  }

  /** With the default limits, 8 MiB get 15 s plus the 512 s that they take at 16 KiB/s. */
  #largeUploadTimeoutMs(bytes: number): number {
    const { idleMs, uploadBytesPerSecondMin } = this.#limits;
    return idleMs + Math.ceil((bytes / uploadBytesPerSecondMin) * 1000);
  }

  #bucketForLargeUploads(): S3Bucket {
    if (this.#largeUploads !== undefined) return this.#largeUploads;
    const client = createS3Client(
      this.place,
      { ...this.#limits, idleMs: NO_IDLE_TIMEOUT },
      ({ dateMs }) => this.#recordServerTime(dateMs),
      this.client.config.credentials,
    );
    this.#largeUploads = new S3Bucket(client, this.place, this.#limits);
    return this.#largeUploads;
  }

  /** Makes one request within the limits on concurrency and time, and converts its errors to `AppError`. */
  async #request<T>(verb: string, key: string, work: Attempt<T>, attemptMs?: number): Promise<T> {
    const { url, bucket } = this.place;
    const explain = (thrown: unknown, earlier: unknown): AppError =>
      s3Error(thrown, {
        verb,
        key,
        url,
        bucket,
        skewMs: this.#skewMs,
        earlier,
        ignoredProxy: ignoredProxyWarning(url),
      });
    const attempt: Attempt<T> = async (signal, isRepeat) => this.#credentials.use(async () => work(signal, isRepeat));
    return this.#concurrency.run(async () => this.#retries.run(attempt, explain, attemptMs));
  }

  /**
   * Whether the server can be relied on not to overwrite objects. Always false with `create_only=0`. If the server
   * fails the test, this throws unless `toleratesRace` allows the key.
   */
  async #checkCreateOnly(key: string): Promise<boolean> {
    if (this.createOnly === undefined) return false;
    const isTolerant = this.#options.toleratesRace?.(key) === true;
    // Repeat a failed test before rejecting a write, because the server may have been fixed.
    const wouldReject = this.createOnly.lastOverwriteError !== undefined && !isTolerant;
    if (!this.createOnly.hasRun || wouldReject) await this.createOnly.run();
    const { lastOverwriteError: overwriteError } = this.createOnly;
    if (overwriteError === undefined) return true;
    if (isTolerant) return false;
    throw overwriteError;
  }

  #recordServerTime(dateMs: number | undefined): void {
    this.#serverMs = dateMs;
    const { wallMs } = this.#options;
    if (dateMs !== undefined && wallMs !== undefined) this.#skewMs = wallMs() - dateMs;
  }
}
