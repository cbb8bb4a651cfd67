/** The border's view of its region, read from this agent's store and membership. */
import type { Hlc } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { RegionMember, RegionView } from "@patina/summary";
import { Detail, type PlacementClass } from "../machines/detail.js";

/** The parts of a daemon that the view reads. */
export interface ViewInputs extends Pick<Daemon, "nodeId" | "apiUrl" | "store" | "hasSynced"> {
  members(): readonly (Pick<RegionMember, "nodeId" | "state"> & { readonly meta: { readonly api: string } })[];
}

export class StoreView implements RegionView {
  readonly #daemon: ViewInputs;
  readonly #detail: Detail;
  /** How often the class of an app was read since the start. */
  examined = 0;

  constructor(daemon: ViewInputs) {
    this.#daemon = daemon;
    this.#detail = new Detail(daemon.store);
  }

  get nodeId(): string {
    return this.#daemon.nodeId;
  }

  get api(): string {
    return this.#daemon.apiUrl;
  }

  get hasSynced(): boolean {
    return this.#daemon.hasSynced;
  }

  get definition(): number | undefined {
    return this.#detail.definition;
  }

  get schemaFault(): string | undefined {
    return this.#detail.schemaFault;
  }

  voters(): readonly string[] {
    return this.#daemon.store.members.voters();
  }

  members(): readonly RegionMember[] {
    return this.#daemon.members().map(({ nodeId, state, meta }) => ({ nodeId, state, api: meta.api }));
  }

  apps(): readonly string[] {
    return this.#detail.named();
  }

  classOf(app: string): PlacementClass | "unreadable" | undefined {
    this.examined++;
    return this.#detail.classOf(app);
  }

  highWater(app: string): Hlc {
    return this.#detail.highWater(app);
  }

  regionHighWater(): Hlc {
    return this.#daemon.store.highWater();
  }

  hasGaps(): boolean {
    const { store } = this.#daemon;
    return !store.isComplete || [...store.holdings().values()].some(({ gaps }) => gaps.size > 0);
  }
}
