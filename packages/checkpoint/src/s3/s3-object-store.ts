/**
 * Objects in a bucket of S3 or a compatible server. Requests are limited in number and time, and each kind of failure has its
 * own error code. Objects are created with If-None-Match. The first write of each process tests whether the server respects it,
 * and servers that do not are refused.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import { AppError } from "@patina/base";
import {
  checkKey,
  checkPrefix,
  isKey,
  type ListRange,
  type ObjectFacts,
  type ObjectStore,
  type StoredObject,
} from "../object-store.js";
import { CREATE_ONLY_PROBE, S3Bucket } from "./bucket.js";
import { ConcurrencyLimit } from "./concurrency-limit.js";
import { ignoredProxy } from "./ignored-proxy.js";
import { type Attempt, Retries } from "./retries.js";
import { createS3Client } from "./s3-client.js";
import { NotS3Error, s3Error } from "./s3-error.js";
import { DEFAULT_S3_LIMITS, type S3Limits } from "./s3-limits.js";
import type { S3Place } from "./s3-url.js";
import { StoreKeys } from "./store-keys.js";

/**
 * Buffers of the kernel and of proxies take megabytes at once and pass them on unseen, so a slow upload looks silent. From this size
 * on, an upload is limited by a time that follows from its size, and not by silence.
 */
const LARGE_BYTES = 128 << 10;

/** The longest page that S3 sends. */
const PAGE_KEYS_MAX = 1000;

export interface S3Options {
  readonly limits?: Partial<S3Limits>;
  /** This host's clock, to report by how much it is wrong. */
  readonly wallMs?: (() => number) | undefined;
}

export class S3ObjectStore implements ObjectStore {
  readonly url: string;
  readonly client: S3Client;
  readonly place: S3Place;
  readonly #limits: S3Limits;
  readonly #bucket: S3Bucket;
  #largeUploads: S3Bucket | undefined;
  readonly #keys: StoreKeys;
  readonly #retries: Retries;
  readonly #concurrency: ConcurrencyLimit;
  readonly #wallMs: (() => number) | undefined;
  /** The server's clock in the last reply, and how far this host's clock was ahead of it. */
  #serverMs: number | undefined;
  #skewMs: number | undefined;
  #createOnly: Promise<void> | undefined;

  constructor(place: S3Place, { limits = {}, wallMs }: S3Options = {}) {
    this.place = place;
    this.url = place.url;
    this.#limits = { ...DEFAULT_S3_LIMITS, ...limits };
    this.#concurrency = new ConcurrencyLimit(this.#limits.concurrency, this.#limits.waiting);
    this.#retries = new Retries(this.#limits);
    this.#wallMs = wallMs;
    this.client = createS3Client(place, this.#limits, ({ dateMs }) => this.#onReply(dateMs));
    this.#keys = new StoreKeys(this.client.config.credentials, place.profile, this.#limits.keysKeptMs);
    this.#bucket = new S3Bucket(this.client, place, this.#limits);
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    checkKey(key);
    if (this.place.isCreateOnly) await this.#assertCreateOnly();
    else if ((await this.head(key)) !== undefined) return "exists";
    const { idleMs, uploadBytesPerSecondMin } = this.#limits;
    const isLarge = bytes.length >= LARGE_BYTES;
    const bucket = isLarge ? (this.#largeUploads ??= this.#withoutIdleLimit()) : this.#bucket;
    const attemptMs = isLarge ? idleMs + Math.ceil((bytes.length / uploadBytesPerSecondMin) * 1000) : undefined;
    return this.#operation("write", key, (signal, isRepeat) => bucket.put(key, bytes, signal, isRepeat), attemptMs);
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    checkKey(key);
    return this.#operation("read", key, (signal) => this.#bucket.get(key, signal));
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    checkKey(key);
    return this.#operation("look up", key, (signal) => this.#bucket.head(key, signal));
  }

  async list(prefix: string, { after, most = Infinity }: ListRange = {}): Promise<StoredObject[]> {
    checkPrefix(prefix);
    const found: StoredObject[] = [];
    let from: string | undefined;
    do {
      const range = { from, after, most: Math.min(most, PAGE_KEYS_MAX) };
      const page = await this.#operation("list", prefix, (signal) => this.#bucket.list(prefix, range, signal));
      // A server that ignores `start-after` is slow, but not wrong.
      found.push(...page.objects.filter(({ key }) => isKey(key) && key > (after ?? "")));
      from = page.next;
    } while (from !== undefined && found.length < most);
    return found.sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, most);
  }

  async delete(key: string): Promise<void> {
    checkKey(key);
    await this.#operation("delete", key, (signal) => this.#bucket.delete(key, signal));
  }

  async now(): Promise<number> {
    return this.#operation("get the time for", "", async (signal) => {
      // Any reply has the time. A HEAD costs a twelfth of a LIST, but is followed by one if the object is missing.
      if (this.#createOnly === undefined) await this.#bucket.list(CREATE_ONLY_PROBE, { most: 1 }, signal);
      else await this.#bucket.head(CREATE_ONLY_PROBE, signal);
      if (this.#serverMs === undefined) throw new NotS3Error("the reply has no Date");
      return this.#serverMs;
    });
  }

  contentName(sha256: string): string {
    return sha256;
  }

  #withoutIdleLimit(): S3Bucket {
    const client = createS3Client(
      this.place,
      { ...this.#limits, idleMs: 0 },
      ({ dateMs }) => this.#onReply(dateMs),
      this.client.config.credentials,
    );
    return new S3Bucket(client, this.place, this.#limits);
  }

  /** Runs `work` within the limits on concurrency and time, and converts its errors to `AppError`. */
  async #operation<T>(verb: string, key: string, work: Attempt<T>, attemptMs?: number): Promise<T> {
    const { url, bucket } = this.place;
    const explain = (thrown: unknown, earlier: unknown): AppError =>
      s3Error(thrown, { verb, key, url, bucket, skewMs: this.#skewMs, earlier, ignoredProxy: ignoredProxy(url) });
    const attempt: Attempt<T> = async (signal, isRepeat) => this.#keys.use(async () => work(signal, isRepeat));
    return this.#concurrency.run(async () => this.#retries.run(attempt, explain, attemptMs));
  }

  /** Costs each process one request, or two for a new store. */
  async #assertCreateOnly(): Promise<void> {
    this.#createOnly ??= this.#writeTwice();
    try {
      await this.#createOnly;
    } catch (error) {
      this.#createOnly = undefined;
      throw error;
    }
  }

  /** Each write is retried on its own, since a store may throttle the second one. */
  async #writeTwice(): Promise<void> {
    const bytes = Buffer.from("Shows whether this store keeps the first of two writes.\n");
    const put: Attempt<string> = async (signal) => this.#bucket.put(CREATE_ONLY_PROBE, bytes, signal);
    for (let write = 0; write < 2; write++) {
      if ((await this.#operation("write", CREATE_ONLY_PROBE, put)) === "exists") return;
    }
    throw new AppError(
      "object-store-not-create-only",
      `${this.url} overwrote an existing object despite If-None-Match`,
      {
        hint: "`patina checkpoint doctor` finds the setting for such a store, and says what it risks.",
        details: { object: CREATE_ONLY_PROBE, store: this.url },
      },
    );
  }

  #onReply(dateMs: number | undefined): void {
    this.#serverMs = dateMs;
    if (dateMs !== undefined && this.#wallMs !== undefined) this.#skewMs = this.#wallMs() - dateMs;
  }
}
