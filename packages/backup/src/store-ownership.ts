/**
 * Keeps an agent from writing to an object store that belongs to another fleet, for example because of a wrong URL. A
 * store identifies its fleet by the cluster's CAs, and `permit` checks them before each write. When the agent starts to
 * trust a new CA, this class also records that CA in the store.
 */
import { type Claimant, claimStore, foreignStore, type ObjectStore, type Standing } from "@patina/checkpoint";
import { everySeconds, type Stop } from "@patina/system";

export interface StoreOwnershipOptions {
  readonly objects: ObjectStore;
  readonly cluster: string;
  /** Returns this agent's fleet identity, which changes when the agent loads other CAs. */
  readonly claimant: () => Claimant;
  readonly onFailed: (error: unknown) => void;
}

/** A check sends no request as long as the store is known to be this fleet's, and the CAs stay the same. */
const LOOK_EVERY_SECONDS = 5;

export class StoreOwnership {
  readonly #options: StoreOwnershipOptions;
  readonly #stopLooking: Stop;
  #known: { readonly standing: Standing; readonly authorities: string } | undefined;
  #asking: Promise<Standing> | undefined;

  constructor(options: StoreOwnershipOptions) {
    this.#options = options;
    this.#stopLooking = everySeconds(LOOK_EVERY_SECONDS, () => this.look());
    this.look();
  }

  /**
   * Checks the ownership in the background. Call it when the CAs change, because the store must record every step of a
   * rotation.
   */
  look(): void {
    this.permit().catch(this.#options.onFailed);
  }

  /**
   * Throws `store-foreign` unless the agent may write, and also throws store errors. `afresh` bypasses the cached
   * result, in case the store was emptied or replaced.
   */
  async permit(how?: "afresh"): Promise<void> {
    const { objects, cluster, claimant } = this.#options;
    const isKnown = this.#known?.standing === "own" && this.#known.authorities === claimant().authorities.join();
    if ((!isKnown || how === "afresh") && (await this.ask()) !== "own") throw foreignStore(objects, cluster);
  }

  async ask(): Promise<Standing> {
    this.#asking ??= this.#claim().finally(() => (this.#asking = undefined));
    return this.#asking;
  }

  async #claim(): Promise<Standing> {
    const { objects, cluster } = this.#options;
    const claimant = this.#options.claimant();
    const standing = await claimStore(objects, cluster, claimant);
    this.#known = { standing, authorities: claimant.authorities.join() };
    return standing;
  }

  /** The message for `patina status` if the store is not this fleet's, and otherwise undefined. */
  get fault(): string | undefined {
    if (this.#known === undefined || this.#known.standing === "own") return undefined;
    const { message, hint = "" } = foreignStore(this.#options.objects, this.#options.cluster);
    return `this agent takes no checkpoints: ${message}. ${hint}`;
  }

  close(): void {
    this.#stopLooking();
  }
}
