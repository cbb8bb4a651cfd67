/**
 * Reloads an S3 client's credentials, so that an operator can replace an access key without restarting the agent. The
 * AWS SDK refreshes only credentials that have an expiry time, and would keep those from a file for the life of the
 * process.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import { messageOf } from "@patina/base";
import { isAboutKeys, RoleUnreachableError } from "./s3-error.js";

type Source = S3Client["config"]["credentials"];
type Keys = Awaited<ReturnType<Source>>;

/**
 * The profiles that have received expiring credentials, as from a cloud role. The set is global to the process, because
 * an agent creates a new client for each check of its store.
 */
const withRole = new Set<string | undefined>();

export class StoreKeys {
  readonly #source: Source;
  readonly #profile: string | undefined;
  readonly #keptMs: number;
  #kept: AbortSignal;

  constructor(source: Source, profile: string | undefined, keptMs: number) {
    this.#source = source;
    this.#profile = profile;
    this.#keptMs = keptMs;
    this.#kept = AbortSignal.timeout(keptMs);
  }

  /** Runs a request. If the store rejects the credentials, and reloading gives different ones, it retries once. */
  async use<T>(request: () => Promise<T>): Promise<T> {
    let used = await this.#held();
    // Reload even while the old key works, because operators delete a replaced key only after they see that it is
    // unused.
    if (this.#kept.aborted && used.expiration === undefined) used = await this.#readAgain(used);
    try {
      return await request();
    } catch (thrown) {
      if (!isAboutKeys(thrown) || textOf(await this.#readAgain(used)) === textOf(used)) throw thrown;
      return request();
    }
  }

  async #held(): Promise<Keys> {
    try {
      const keys = await this.#source();
      if (keys.expiration !== undefined) withRole.add(this.#profile);
      return keys;
    } catch (thrown) {
      // The SDK gives the same error for a provider that is down as for one that was never configured.
      const isSilent = thrown instanceof Error && thrown.name.endsWith("ProviderError") && withRole.has(this.#profile);
      throw isSilent ? new RoleUnreachableError(messageOf(thrown), { cause: thrown }) : thrown;
    }
  }

  /**
   * Reloads the credentials. It keeps the previous ones if that fails, for example while their file is being rewritten.
   */
  async #readAgain(former: Keys): Promise<Keys> {
    this.#kept = AbortSignal.timeout(this.#keptMs);
    return this.#source({ forceRefresh: true }).catch(() => former);
  }
}

function textOf({ accessKeyId, secretAccessKey, sessionToken }: Keys): string {
  return [accessKeyId, secretAccessKey, sessionToken].join(" ");
}
