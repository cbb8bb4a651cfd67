/** Decides when an agent that began with an empty database may speak for its cluster. */
import { type Holdings, type NodeId, originNode } from "@patina/base";
import type { StorePort } from "./ports.js";

export type Waiting = Pick<Joining, "isWaiting">;
export const JOINED: Waiting = { isWaiting: false };

export class Joining {
  readonly #store: StorePort;
  #isNew: boolean;
  /** The seeds that may be other members. Only an agent without any founds a cluster alone. */
  #seeds: readonly string[];
  /** The routers know agents of this region that the data here has never heard of. */
  isDoubted = false;
  #hasLostDisk = false;
  #hasWaited = false;

  constructor(store: StorePort, isNew: boolean, seeds: readonly string[]) {
    this.#store = store;
    this.#isNew = isNew;
    this.#seeds = seeds;
  }

  get isWaiting(): boolean {
    return this.isDoubted || (this.#isNew && (this.#seeds.length > 0 || this.#hasLostDisk));
  }

  noteOwnSeed(own: string): void {
    this.#seeds = this.#seeds.filter((seed) => seed !== own);
  }

  noteWaited(): void {
    this.#hasWaited = true;
  }

  /** The first host of a cluster has no other seed. It learns from a peer that it had a database before. */
  onHoldings(theirs: Holdings): void {
    if (!this.#isNew) return;
    const [node, mine] = [originNode(this.#store.origin), this.#store.held];
    this.#hasLostDisk ||= [...theirs.keys()].some(
      (origin) => originNode(origin) === node && mine.get(origin) === undefined,
    );
    this.#hasWaited ||= this.#seeds.length === 0; // Such an agent has no timer for it.
  }

  /**
   * The agent has caught up with a peer. Two newcomers are equal at once, so the data must also name every live member, or
   * after a while most of them, since one may be unable to send.
   */
  onSynced(up: () => readonly NodeId[]): void {
    if (!this.#isNew) return;
    const [enlisted, live] = [new Set(this.#store.members.roster()), up()];
    const known = live.filter((node) => enlisted.has(node)).length;
    if (known === live.length || (this.#hasWaited && known > live.length / 2)) this.#isNew = false;
  }
}
