/** Streams the machines of all apps of this region, then each app that changes. A slow reader gets the latest state instead of a queue. */
import { setTimeout as delay, setImmediate } from "node:timers/promises";
import { AppError, appNameProblem } from "@patina/base";
import { type CatalogLine, defaultCatalogLimits } from "@patina/catalog";
import type { Daemon } from "@patina/daemon";
import { SCHEMAS_TABLE_NAME } from "@patina/store";
import { systemNow } from "@patina/system";
import { appNames } from "./app-list.js";
import type { Detail } from "./detail.js";
import { appsOn, machinesOf } from "./machines.js";
import { News } from "./watches.js";
import type { Workers } from "./workers.js";

/** Further streams are refused with `too-many`. Each router needs one. */
const STREAMS_MAX = 64;
/** A stream whose reader has missed more apps is ended, and the reader starts over. */
const PENDING_MAX = 1_000_000;
const GATHER_MS = 20;
const KEEPALIVE_MS = 2000;
const SLICE_MS = 5;
/** After each round, a stream rests this many times as long as the round has worked. */
const REST_FACTOR = 4;

export class CatalogFeed {
  readonly #daemon: Daemon;
  readonly #detail: Detail;
  readonly #workers: Workers;
  /** Called with the changed apps, or with undefined if the reader has to start over. */
  readonly #readers = new Set<(apps: readonly string[] | undefined) => void>();

  constructor(daemon: Daemon, detail: Detail, workers: Workers) {
    this.#daemon = daemon;
    this.#detail = detail;
    this.#workers = workers;
    workers.onChanged((changed) => this.#tell(() => appsOn(daemon.store, changed)));
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      const { rows } = event;
      this.#tell(() =>
        rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)
          ? undefined
          : rows.flatMap(({ app, appBefore }) => [app ?? [], appBefore ?? []].flat()),
      );
    });
  }

  /** Throws `not-ready` and `too-many`. */
  open(signal: AbortSignal): AsyncGenerator<CatalogLine, void, void> {
    if (!this.#daemon.hasSynced) throw new AppError("not-ready", "this agent has not caught up with its region yet");
    if (this.#readers.size >= STREAMS_MAX)
      throw new AppError("too-many", `${STREAMS_MAX} readers follow this agent`, { hint: "Ask another agent." });
    return this.#lines(signal);
  }

  #tell(changed: () => readonly string[] | undefined): void {
    if (this.#readers.size === 0) return;
    const apps = changed();
    for (const reader of this.#readers) reader(apps);
  }

  async *#lines(signal: AbortSignal): AsyncGenerator<CatalogLine, void, void> {
    const news = new News(signal);
    const pending = new Set<string>();
    const reader = (apps: readonly string[] | undefined): void => {
      for (const app of apps ?? []) pending.add(app);
      if (apps === undefined || pending.size > PENDING_MAX) this.#readers.delete(reader);
      news.wake();
    };
    this.#readers.add(reader);
    try {
      yield { generation: this.#daemon.store.cluster.generation };
      for (const app of await appNames(this.#daemon, this.#detail)) pending.add(app);
      for (
        let isFirst = true;
        !signal.aborted && this.#readers.has(reader) && this.#daemon.hasSynced;
        isFirst = false
      ) {
        const workedMs = yield* this.#round(pending, signal);
        if (signal.aborted) return;
        yield isFirst ? { synced: true } : {};
        if (await news.within(KEEPALIVE_MS)) await delay(Math.min(KEEPALIVE_MS, GATHER_MS + workedMs * REST_FACTOR));
      }
    } finally {
      this.#readers.delete(reader);
    }
  }

  /** Returns how long it has worked, in ms. */
  async *#round(pending: Set<string>, signal: AbortSignal): AsyncGenerator<CatalogLine, number, void> {
    let [workedMs, pausedAtMs] = [0, 0];
    for (const app of [...pending]) {
      if (signal.aborted) break;
      pending.delete(app);
      const beganMs = systemNow().monotonicMs;
      const line = this.#lineOf(app);
      workedMs += systemNow().monotonicMs - beganMs;
      yield line;
      if (workedMs - pausedAtMs < SLICE_MS) continue;
      pausedAtMs = workedMs;
      await setImmediate();
    }
    return workedMs;
  }

  #lineOf(app: string): CatalogLine {
    if (appNameProblem(app) !== undefined) return {};
    // The schema's view decides which apps the region shows, here as in placements.
    if (this.#detail.classOf(app) === undefined && this.#detail.app(app) === undefined) return { app };
    const limit = defaultCatalogLimits.appMachinesMax;
    const { machines, leftOut, next: _, ...notes } = machinesOf(this.#daemon.store, this.#workers.down, app, { limit });
    const instances = machines.filter(({ state }) => state !== "destroyed");
    return { app, instances, ...notes, ...(leftOut === 0 ? {} : { left_out: leftOut }) };
  }
}
