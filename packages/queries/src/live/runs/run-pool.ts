/**
 * Schedules the full runs of live queries (SQL subscriptions) in child processes. So that a quick query never waits
 * behind a slow one, there are three queues (_lanes_), each with a few slots: `first`, `quick` and `slow`. A run:
 *
 * 1. waits until the pause after the query's previous run is over;
 * 2. waits for a slot in its lane, which is `first` for a new query;
 * 3. executes in a process. If it takes longer than `makeRoomMs`, it moves to the slow lane. If that lane is full and
 *    others are waiting for its slot, it is killed, and retried in the slow lane;
 * 4. decides, by the processor time that it used, the lane and the pause of the query's next run.
 *
 * Each query has at most one run at a time.
 */
import { setTimeout as delay } from "node:timers/promises";
import { type AppError, asAppError } from "@patina/base";
import { systemNow } from "@patina/system";
import type { Run, RunRequest } from "../../engine/whole-runs.ts";
import type { LiveQueriesConfig } from "../config.ts";
import { Lane } from "./lane.ts";
import type { RunProcess } from "./run-process.ts";
import { RunProcesses } from "./run-processes.ts";
import { WalPause } from "./wal-pause.ts";

/** What the pool remembers about one query from its earlier runs. */
interface QueryState {
  /** When the query's first run was requested. */
  readonly sinceMs: number;
  /** The lane in which the query's next attempt waits. */
  lane: Lane;
  /** The next run must not start before this time. */
  pausedUntilMs: number;
  cpuMs: number;
  /** Whether the query cannot be updated incrementally, so that the next change of its rows needs another run. */
  rerunsOnEveryChange: boolean;
  process: RunProcess | undefined;
  /** The reason for cancelling the run, once the query has ended or become dormant. */
  cancelReason?: AppError;
}

/** Three attempts allow a run to be killed once to free its lane, and once from outside. */
const ATTEMPTS_MAX = 3;
/** After a run, a query pauses for this multiple of the processor time that it used. */
const REST_PER_CPU = 2;

export class RunPool {
  readonly #config: LiveQueriesConfig;
  readonly #lanes: Readonly<Record<keyof LiveQueriesConfig["runsMax"], Lane>>;
  readonly #queries = new Map<string, QueryState>();
  readonly #processes: RunProcesses;
  /** Delays runs while SQLite's write-ahead log is too long, because the log can only restart without readers. */
  readonly #walPause: WalPause;
  #isClosed = false;

  constructor(path: string, config: LiveQueriesConfig) {
    // Starting a process is slow, so one is kept on standby while any change could cause a run.
    const needsStandby = (): boolean => [...this.#queries.values()].some((query) => query.rerunsOnEveryChange);
    this.#processes = new RunProcesses(path, config, needsStandby);
    this.#config = config;
    this.#walPause = new WalPause(path, config);
    const { first, quick, slow } = config.runsMax;
    this.#lanes = { first: new Lane(first), quick: new Lane(quick), slow: new Lane(slow) };
  }

  /**
   * Runs a query when its turn comes. `caller` identifies the client, because clients take turns within a lane.
   *
   * After `close`, an unfinished run's promise never settles. A rejection would delete the query from the journal of
   * live queries, and its clients could not resume after the agent's restart.
   */
  async run(id: string, caller: string, buildRequest: () => RunRequest): Promise<Run> {
    const nowMs = systemNow().monotonicMs;
    const query = this.#queries.get(id) ?? this.#addQuery(id, nowMs);
    if (query.pausedUntilMs > nowMs) await delay(query.pausedUntilMs - nowMs);
    for (let attempts = 1; ; attempts++) {
      await query.lane.enter(caller);
      await this.#walPause.wait();
      if (this.#isClosed) return new Promise(() => undefined);
      try {
        return await this.#attempt(query, caller, buildRequest);
      } catch (thrown) {
        if (this.#isClosed) continue; // The next iteration then waits for ever.
        const hasProcessDied = asAppError(thrown).code === "internal";
        if (!hasProcessDied || attempts >= ATTEMPTS_MAX) throw thrown;
      }
    }
  }

  #addQuery(id: string, nowMs: number): QueryState {
    const query: QueryState = {
      sinceMs: nowMs,
      lane: this.#lanes.first,
      pausedUntilMs: 0,
      cpuMs: 0,
      rerunsOnEveryChange: false,
      process: undefined,
    };
    this.#queries.set(id, query);
    return query;
  }

  /** Returns a query's milliseconds of work per second, including `otherMs` that it has used outside this pool. */
  costOf(id: string, otherMs: number): number {
    const query = this.#queries.get(id);
    if (query === undefined) return 0;
    return ((query.cpuMs + otherMs) * 1000) / (systemNow().monotonicMs - query.sinceMs);
  }

  /**
   * Cancels the query's run by killing its process. A process that is still starting has not begun the run, and is kept
   * for the next query.
   */
  cancelAndForget(id: string, reason: AppError): void {
    const query = this.#queries.get(id);
    if (query === undefined) return;
    query.cancelReason = reason;
    if (query.process?.isReady === true) query.process.kill(reason);
    this.#queries.delete(id);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#processes.killAll();
  }

  /** Makes one attempt. The caller must hold a slot in `query.lane`, which this method releases. */
  async #attempt(query: QueryState, caller: string, buildRequest: () => RunRequest): Promise<Run> {
    const { slow } = this.#lanes;
    let occupiedLane = query.lane;
    let timer: NodeJS.Timeout | undefined;
    // This is tried repeatedly, because a slow slot may become free, or another query may start to wait.
    const moveToSlowLaneOrKill = (): void => {
      if (occupiedLane === slow) return;
      query.lane = slow; // If the process is killed below, `run` retries in this lane.
      if (slow.tryEnter(caller)) {
        occupiedLane.leave(caller);
        occupiedLane = slow;
      } else if (occupiedLane.hasWaiters) query.process?.kill();
    };
    try {
      query.process = this.#processes.acquire();
      await query.process.ready();
      if (query.cancelReason !== undefined) throw query.cancelReason;
      timer = setInterval(moveToSlowLaneOrKill, this.#config.makeRoomMs);
      const run = await query.process.run(buildRequest());
      this.#planNextRun(query, run, occupiedLane);
      return run;
    } finally {
      clearInterval(timer);
      if (query.process?.isAlive === true) this.#processes.release(query.process);
      query.process = undefined;
      occupiedLane.leave(caller);
    }
  }

  #planNextRun(query: QueryState, run: Run & { readonly cpuMs: number }, laneOfRun: Lane): void {
    const { first, quick, slow } = this.#lanes;
    const { makeRoomMs, quickMs, runGapMs } = this.#config;
    // A first run has a higher threshold, because it also plans the query, perhaps in a process that has just started.
    const slowAboveMs = laneOfRun === first ? makeRoomMs : quickMs;
    query.lane = run.cpuMs > slowAboveMs ? slow : quick;
    query.cpuMs += run.cpuMs;
    query.pausedUntilMs = systemNow().monotonicMs + Math.max(runGapMs, run.cpuMs * REST_PER_CPU);
    // Only a keyed query can be updated incrementally. Even then, the smallest `unit` that can be recomputed may be the
    // whole query, for example with a LIMIT.
    query.rerunsOnEveryChange = !run.isKeyed || run.planned.plan.keyed?.unit === "query";
  }
}
