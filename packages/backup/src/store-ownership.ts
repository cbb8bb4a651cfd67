/**
 * Keeps an agent from writing to an object store that belongs to another fleet, for example because of a wrong URL. A
 * store identifies its fleet by the cluster's CAs, and `assertMayWrite` checks them before each write. When the agent
 * starts to trust a new CA, this class also records that CA in the store.
 */
import {
  type Claimant,
  claimStore,
  foreignStoreError,
  type ObjectStore,
  type OwnershipVerdict,
} from "@patina/checkpoint";
import { everySeconds, type Stop } from "@patina/system";

export interface StoreOwnershipOptions {
  readonly objects: ObjectStore;
  readonly cluster: string;
  /** Returns the agent's evidence of its fleet. `authorities` has the fingerprints of the CAs that it now trusts. */
  readonly claimant: () => Claimant;
  readonly onFailed: (error: unknown) => void;
}

/** A check sends no request as long as the store is known to be this fleet's, and the CAs stay the same. */
const CHECK_EVERY_SECONDS = 5;

export class StoreOwnership {
  readonly #options: StoreOwnershipOptions;
  readonly #stopChecking: Stop;
  /** The result of the last check, and the CAs that the agent trusted at that time. */
  #lastCheck: { readonly verdict: OwnershipVerdict; readonly authorities: string } | undefined;
  #asking: Promise<OwnershipVerdict> | undefined;

  constructor(options: StoreOwnershipOptions) {
    this.#options = options;
    this.#stopChecking = everySeconds(CHECK_EVERY_SECONDS, () => this.checkInBackground());
    this.checkInBackground();
  }

  /** Call this when the CAs change, because the store must record every step of a rotation. */
  checkInBackground(): void {
    this.assertMayWrite().catch(this.#options.onFailed);
  }

  /**
   * Throws `store-foreign` unless the agent may write, and also throws store errors. `afresh` bypasses the cached
   * result, in case the store was emptied or replaced.
   */
  async assertMayWrite(how?: "afresh"): Promise<void> {
    const { objects, cluster, claimant } = this.#options;
    const isStillOwn =
      this.#lastCheck?.verdict === "own" && this.#lastCheck.authorities === claimant().authorities.join();
    if (isStillOwn && how !== "afresh") return;
    if ((await this.checkAndRecordCas()) !== "own") throw foreignStoreError(objects, cluster);
  }

  /** Checks the ownership at the store, and records any new CAs there. Concurrent callers share one check. */
  async checkAndRecordCas(): Promise<OwnershipVerdict> {
    this.#asking ??= this.#claim().finally(() => (this.#asking = undefined));
    return this.#asking;
  }

  async #claim(): Promise<OwnershipVerdict> {
    const { objects, cluster } = this.#options;
    const claimant = this.#options.claimant();
    const verdict = await claimStore(objects, cluster, claimant);
    this.#lastCheck = { verdict, authorities: claimant.authorities.join() };
    return verdict;
  }

  /** The message for `patina status` if the store is not this fleet's, and otherwise undefined. */
  get fault(): string | undefined {
    if (this.#lastCheck === undefined || this.#lastCheck.verdict === "own") return undefined;
    const { message, hint = "" } = foreignStoreError(this.#options.objects, this.#options.cluster);
    return `this agent takes no checkpoints: ${message}. ${hint}`;
  }

  close(): void {
    this.#stopChecking();
  }
}
