/**
 * Keeps a client's credentials as new as their source. The SDK renews only those that name their end, and would keep the keys of a file
 * for as long as the process runs.
 */
import type { S3Client } from "@aws-sdk/client-s3";
import { messageOf } from "@patina/base";
import { isAboutKeys, RoleUnreachableError } from "./s3-error.js";

type Source = S3Client["config"]["credentials"];
type Keys = Awaited<ReturnType<Source>>;

/** The profiles that have had a role's keys in this process. An agent opens its store anew for each check, and the SDK forgets that. */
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

  /** Repeats a request once, if the store has refused its keys and the source has others by now. */
  async use<T>(request: () => Promise<T>): Promise<T> {
    let used = await this.#held();
    // Operators delete a replaced key only after they have seen that nothing uses it.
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
      // The SDK reports a source that is down like one that was never configured.
      const isSilent = thrown instanceof Error && thrown.name.endsWith("ProviderError") && withRole.has(this.#profile);
      throw isSilent ? new RoleUnreachableError(messageOf(thrown), { cause: thrown }) : thrown;
    }
  }

  /** The former keys stay if there are no others, as while their file is being written. */
  async #readAgain(former: Keys): Promise<Keys> {
    this.#kept = AbortSignal.timeout(this.#keptMs);
    return this.#source({ forceRefresh: true }).catch(() => former);
  }
}

function textOf({ accessKeyId, secretAccessKey, sessionToken }: Keys): string {
  return [accessKeyId, secretAccessKey, sessionToken].join(" ");
}
