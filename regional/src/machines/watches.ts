/**
 * Sends routers the complete state of an app in this region whenever it changes, so that a slow reader gets the latest state
 * instead of a queue.
 */
import { AppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { ageMsOf } from "./staleness.js";
import type { Detail } from "./detail.js";
import { appsOn, machinesOf } from "./machines.js";
import type { Workers } from "./workers.js";

/** Concurrent watches over all apps. Further ones are refused with `too-many`. */
const WATCHES_MAX = 4096;
/** Changes are collected for this long, so that a deploy does not send one line per machine. */
const GATHER_MS = 20;
/** How often a keep-alive line is sent. */
const KEEPALIVE_MS = 5000;

export interface WatchOptions {
  readonly instancesMax: number;
  readonly signal: AbortSignal;
}

/** The parts of a daemon that watches read. */
export interface WatchInputs extends Pick<Daemon, "hasSynced" | "onEvent"> {
  readonly store: Daemon["store"];
}

export class Watches {
  readonly #daemon: WatchInputs;
  readonly #detail: Pick<Detail, "app">;
  readonly #workers: Pick<Workers, "down" | "onChanged">;
  readonly #wakeByApp = new Map<string, Set<() => void>>();
  #watches = 0;

  constructor(daemon: WatchInputs, detail: Pick<Detail, "app">, workers: Pick<Workers, "down" | "onChanged">) {
    this.#daemon = daemon;
    this.#detail = detail;
    this.#workers = workers;
    workers.onChanged((changed) => {
      if (this.#watches > 0) for (const app of appsOn(daemon.store, changed)) this.#wake(app);
    });
    daemon.onEvent((event) => {
      if (event.kind !== "changed" || this.#watches === 0) return;
      for (const { app, appBefore } of event.rows) {
        this.#wake(app);
        if (appBefore !== app) this.#wake(appBefore);
      }
    });
  }

  /**
   * NDJSON lines until the signal: the app's state, or a keep-alive line. They end when this agent's data is incomplete. Throws
   * `too-many`.
   */
  open(app: string, options: WatchOptions): AsyncGenerator<string, void, void> {
    if (this.#watches >= WATCHES_MAX) {
      throw new AppError("too-many", `${WATCHES_MAX} apps are watched`, { hint: "Watch at another agent." });
    }
    return this.#lines(app, options);
  }

  async *#lines(app: string, { instancesMax, signal }: WatchOptions): AsyncGenerator<string, void, void> {
    const news = new News(signal);
    const wakes = this.#wakeByApp.get(app) ?? new Set();
    this.#wakeByApp.set(app, wakes.add(news.wake));
    this.#watches++;
    try {
      let said = "";
      while (!signal.aborted) {
        const state = this.#state(app, instancesMax);
        if (state === undefined) return;
        const line = `${JSON.stringify(state)}\n`;
        yield line === said ? "{}\n" : line;
        said = line;
        if (await news.within(KEEPALIVE_MS)) await new Promise((resolve) => setTimeout(resolve, GATHER_MS));
      }
    } finally {
      this.#watches--;
      wakes.delete(news.wake);
      if (wakes.size === 0) this.#wakeByApp.delete(app);
    }
  }

  /** Undefined while this agent may not know the app yet, although another agent of the region does. */
  #state(app: string, instancesMax: number): object | undefined {
    const { name: region, generation } = this.#daemon.store.cluster;
    const placement = this.#detail.app(app);
    if (placement === undefined && !this.#daemon.hasSynced) return undefined;
    if (placement === undefined) return { region, generation, class: null, machines: [] };
    const { store } = this.#daemon;
    const { leftOut, next: _, ...found } = machinesOf(store, this.#workers.down, app, { limit: instancesMax });
    const more = leftOut === 0 ? {} : { left_out: leftOut };
    return { region, generation, class: placement.class, age_ms: ageMsOf(this.#daemon), ...more, ...found };
  }

  #wake(app: string | undefined): void {
    if (app !== undefined) for (const wake of this.#wakeByApp.get(app) ?? []) wake();
  }
}

/** Waits for a change, a timeout, or the end of the watch. */
export class News {
  #isThere = false;
  #resolve: (() => void) | undefined;

  constructor(signal: AbortSignal) {
    signal.addEventListener("abort", this.wake, { once: true });
  }

  readonly wake = (): void => {
    this.#isThere = true;
    this.#resolve?.();
  };

  async within(ms: number): Promise<boolean> {
    if (!this.#isThere) {
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>((resolve) => {
        this.#resolve = resolve;
        timer = setTimeout(resolve, ms);
      });
      clearTimeout(timer);
    }
    const isThere = this.#isThere;
    this.#isThere = false;
    return isThere;
  }
}
