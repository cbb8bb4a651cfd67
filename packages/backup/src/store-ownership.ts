/** Keeps an agent from writing to another fleet's store, and tells its own store of each new authority. */
import { type Claimant, claimStore, foreignStore, type ObjectStore, type Standing } from "@patina/checkpoint";
import { everySeconds, type Stop } from "@patina/system";

export interface StoreOwnershipOptions {
  readonly objects: ObjectStore;
  readonly cluster: string;
  /** Changes when the agent loads other authorities. */
  readonly claimant: () => Claimant;
  readonly onFailed: (error: unknown) => void;
}

/** Costs no request while the store is this fleet's, and the authorities stay the same. */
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

  /** Call it when the authorities change: the store must see every round of a rotation. */
  look(): void {
    this.permit().catch(this.#options.onFailed);
  }

  /** Throws `store-foreign`, and as the store does. `afresh` asks in any case: the store may have been emptied or exchanged. */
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

  /** The fault in words; undefined without one. */
  get fault(): string | undefined {
    if (this.#known === undefined || this.#known.standing === "own") return undefined;
    const { message, hint = "" } = foreignStore(this.#options.objects, this.#options.cluster);
    return `this agent takes no checkpoints: ${message}. ${hint}`;
  }

  close(): void {
    this.#stopLooking();
  }
}
