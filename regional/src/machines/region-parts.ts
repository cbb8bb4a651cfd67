/** An app's state in this region, as links and the worker's own view get it, and the news of its changes. */
import { appNameProblem, asAppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { SCHEMAS_TABLE_NAME } from "@patina/store";
import { everySeconds, type Stop } from "@patina/system";
import { type AppReply, defaultViewConfig, type RegionPart } from "@patina/view";
import { AgingNotes } from "../moves/notes.js";
import type { Detail } from "./detail.js";
import { appsOn, machinesOf } from "./machines.js";
import { ageMsOf } from "./staleness.js";
import type { Vouching } from "./vouching.js";

export interface RegionPartsInputs {
  readonly daemon: Pick<Daemon, "hasSynced" | "onEvent" | "store">;
  readonly detail: Pick<Detail, "app">;
  readonly vouching: Pick<Vouching, "about" | "onChanged">;
}

/** Beyond so many machines, destroyed ones are left out. */
const USUAL_MAX = 1000;

export class RegionParts {
  readonly #inputs: RegionPartsInputs;
  readonly #listeners = new Set<(app: string | undefined) => void>();
  readonly #aging = new AgingNotes();
  /** No app was read yet. Changed rows are still told, for a router that turns to this agent later. */
  #isUnread = true;
  #hadSynced = false;
  #stopLooking: Stop | undefined;

  constructor(inputs: RegionPartsInputs) {
    const { daemon, vouching } = inputs;
    this.#inputs = inputs;
    vouching.onChanged((changed) => {
      if (this.#isUnread) return;
      if (changed === undefined) this.#tell(undefined);
      else for (const app of appsOn(daemon.store, changed)) this.#tell(app);
    });
    daemon.onEvent((event) => {
      if (!this.#isUnread) this.#noteSynced();
      if (event.kind !== "changed") return;
      if (event.rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) return this.#tell(undefined);
      const apps = new Set(event.rows.flatMap(({ app, appBefore }) => [app ?? [], appBefore ?? []].flat()));
      for (const app of apps) this.#tell(app);
    });
  }

  /** The listener is called with an app that may have changed, or with undefined for all. */
  onChanged(listener: (app: string | undefined) => void): void {
    this.#listeners.add(listener);
  }

  /** False while this agent may lack apps that others of its region have. From the first call on, all changes are told. */
  hasSynced(): boolean {
    if (this.#isUnread) {
      this.#isUnread = false;
      this.#hadSynced = this.#inputs.daemon.hasSynced;
      this.#stopLooking = everySeconds(1, () => this.#look());
    }
    return this.#inputs.daemon.hasSynced;
  }

  replyOf(app: string): AppReply<RegionPart> {
    try {
      return this.#read(app);
    } catch (thrown) {
      return { app, failure: asAppError(thrown).message };
    }
  }

  close(): void {
    this.#stopLooking?.();
  }

  #read(app: string): AppReply<RegionPart> {
    const { daemon, detail, vouching } = this.#inputs;
    const { store } = daemon;
    const { name, generation } = store.cluster;
    const hasSynced = this.hasSynced();
    this.#aging.watch(store, app);
    const placement = appNameProblem(app) === undefined ? detail.app(app) : undefined;
    if (placement === undefined && !hasSynced)
      return { app, failure: `this agent has not caught up with region ${name} yet` };
    if (placement === undefined) return { app, part: { generation, class: null, machines: [] } };
    const {
      machines: all,
      leftOut: beyond,
      hosts,
      moves,
      out,
    } = machinesOf(store, vouching, app, { limit: defaultViewConfig.appMachinesMax });
    const machines =
      all.length <= USUAL_MAX ? all : all.filter(({ state }, at) => at < USUAL_MAX || state !== "destroyed");
    const [leftOut, ageMs] = [beyond + all.length - machines.length, ageMsOf(daemon)];
    const more = {
      ...(moves && { moves }),
      ...(out && { out }),
      ...(leftOut === 0 ? {} : { left_out: leftOut }),
      ...(ageMs === 0 ? {} : { age_ms: ageMs }),
    };
    return { app, part: { generation, class: placement.class, machines, hosts, ...more } };
  }

  #look(): void {
    this.#noteSynced();
    for (const app of this.#aging.takeDue()) this.#tell(app);
  }

  #noteSynced(): void {
    if (this.#hadSynced === this.#inputs.daemon.hasSynced) return;
    this.#hadSynced = !this.#hadSynced;
    this.#tell(undefined);
  }

  #tell(app: string | undefined): void {
    for (const listener of this.#listeners) listener(app);
  }
}
