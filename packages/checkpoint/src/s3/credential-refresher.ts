/**
 * Reloads an S3 client's credentials, so that an operator can replace an access key without restarting the agent. The
 * AWS SDK refreshes only credentials that have an expiry time, and would keep those from a file for the life of the
 * process.
 *
 * Reloading only after a refusal would not be enough, because operators delete an old key once nothing uses it.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import { messageOf } from "@patina/base";
import { RoleUnreachableError } from "./request-errors.ts";
import { isCredentialError } from "./s3-error.ts";

type Source = S3Client["config"]["credentials"];
type Keys = Awaited<ReturnType<Source>>;

/**
 * The profiles that have received expiring credentials, as from a cloud role. The set is global to the process, because
 * an agent creates a new client for each check of its store.
 */
const profilesWithRole = new Set<string | undefined>();

export class CredentialRefresher {
  readonly #source: Source;
  readonly #profile: string | undefined;
  /** How long credentials without an expiry time are used before they are reloaded. */
  readonly #keptMs: number;
  /** Serves as a timer: the signal aborts when the next reload is due. */
  #reloadDue: AbortSignal;

  constructor(source: Source, profile: string | undefined, keptMs: number) {
    this.#source = source;
    this.#profile = profile;
    this.#keptMs = keptMs;
    this.#reloadDue = AbortSignal.timeout(keptMs);
  }

  /** Runs a request. If the store rejects the credentials, and reloading gives different ones, it retries once. */
  async use<T>(request: () => Promise<T>): Promise<T> {
    let usedKeys = await this.#current();
    // Reload even while the old key works, because operators delete a replaced key only after they see that it is
    // unused.
    if (this.#reloadDue.aborted && usedKeys.expiration === undefined) usedKeys = await this.#readAgain(usedKeys);
    try {
      return await request();
    } catch (thrown) {
      if (!isCredentialError(thrown)) throw thrown;
      const reloadedKeys = await this.#readAgain(usedKeys);
      if (textOf(reloadedKeys) === textOf(usedKeys)) throw thrown;
      // The client shares `#source`, so it signs the retry with the reloaded credentials.
      return request();
    }
  }

  async #current(): Promise<Keys> {
    try {
      const keys = await this.#source();
      if (keys.expiration !== undefined) profilesWithRole.add(this.#profile);
      return keys;
    } catch (thrown) {
      // The SDK gives the same error for a provider that is down as for one that was never configured. If this profile
      // has had a role's credentials before, the provider is down, and the request is worth retrying.
      const isProviderDown =
        thrown instanceof Error && thrown.name.endsWith("ProviderError") && profilesWithRole.has(this.#profile);
      throw isProviderDown ? new RoleUnreachableError(messageOf(thrown), { cause: thrown }) : thrown;
    }
  }

  /**
   * Reloads the credentials. It keeps the previous ones if that fails, for example while their file is being rewritten.
   */
  async #readAgain(former: Keys): Promise<Keys> {
    this.#reloadDue = AbortSignal.timeout(this.#keptMs);
    return this.#source({ forceRefresh: true }).catch(() => former);
  }
}

function textOf({ accessKeyId, secretAccessKey, sessionToken }: Keys): string {
  return [accessKeyId, secretAccessKey, sessionToken].join(" ");
}
