/**
 * Tests whether an S3 server respects If-None-Match, which Patina relies on to create objects without overwriting them.
 * The test writes the same object twice, and expects the server to reject a write. The last result is remembered, but
 * the test can be repeated, because a server may change. For example, Ceph ignores the header once versioning is
 * enabled.
 */
import { AppError } from "@patina/base";
import { CREATE_ONLY_PROBE, type S3Bucket, type Send } from "./bucket.ts";
import { withSettings } from "./s3-url.ts";

const PROBE_BYTES = Buffer.from("Shows whether this store keeps the first of two writes.\n");

export class CreateOnlyCheck {
  readonly #url: string;
  readonly #bucket: S3Bucket;
  readonly #send: Send;
  /** The test in progress, which concurrent callers share. */
  #running: Promise<void> | undefined;
  #result: { readonly fault: AppError | undefined } | undefined;

  constructor(url: string, bucket: S3Bucket, send: Send) {
    this.#url = url;
    this.#bucket = bucket;
    this.#send = send;
  }

  /** Whether a test has finished, which also means that the test object exists in the store. */
  get hasRun(): boolean {
    return this.#result !== undefined;
  }

  /** Set if the server overwrote an object in the last test that finished. */
  get lastOverwriteError(): AppError | undefined {
    return this.#result?.fault;
  }

  /**
   * Runs the test, which takes one request, two if the store is new, or three if it is faulty. If a request fails, it
   * throws and keeps the previous result.
   */
  async run(): Promise<void> {
    this.#running ??= this.#writeTwice().finally(() => (this.#running = undefined));
    return this.#running;
  }

  async #writeTwice(): Promise<void> {
    for (let write = 0; write < 2; write++) {
      // The server passes as soon as it rejects a write. If an earlier test left the object, it rejects the first one.
      if ((await this.#bucket.write(CREATE_ONLY_PROBE, PROBE_BYTES, this.#send)) === "created") continue;
      this.#result = { fault: undefined };
      return;
    }
    this.#result = { fault: this.#overwriteError(await this.#likelyCause()) };
  }

  /**
   * Returns a sentence about versioning for the error message. The credentials may lack permission to read that
   * setting.
   */
  async #likelyCause(): Promise<string> {
    const isVersioned = await this.#send(async (signal) => this.#bucket.isVersioned(signal)).catch(() => undefined);
    if (isVersioned === undefined)
      return ". Check whether the bucket has versioning, which makes Ceph ignore that header";
    return isVersioned ? ". The likely cause is the bucket's versioning, which makes Ceph ignore that header" : "";
  }

  #overwriteError(cause: string): AppError {
    const accepting = withSettings(this.#url, { create_only: "0" });
    return new AppError(
      "object-store-not-create-only",
      `${this.#url} overwrote an existing object despite If-None-Match${cause}`,
      {
        hint: `Add create_only=0 to the store's URL, and run one restore at a time. \`patina checkpoint doctor '${accepting}'\` tests that URL, and a restore takes it as \`--store\`.`,
        details: { object: CREATE_ONLY_PROBE, store: this.#url, accepting },
      },
    );
  }
}
