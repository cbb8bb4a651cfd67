/**
 * Schedules the full runs of live queries (SQL subscriptions), and manages the child processes that execute them. New,
 * quick and slow queries wait in separate queues (_lanes_), so that a quick query never waits behind a slow one. Each
 * query has at most one run at a time, and pauses between two runs.
 */
import { setTimeout as delay } from "node:timers/promises";
import { type AppError, asAppError } from "@patina/base";
import { systemNow } from "@patina/system";
import type { Run, RunRequest } from "../../engine/whole-runs.js";
import type { LiveQueriesConfig } from "../config.js";
import { Lane } from "./lane.js";
import { RunProcess } from "./run-process.js";
import { WalPause } from "./wal-pause.js";

/** What the pool remembers about one query from its earlier runs. */
interface History {
  /** When the query's first run was requested. */
  readonly sinceMs: number;
  /** The lane in which the query's next attempt waits. */
  lane: Lane;
  /** The next run must not start before this time. */
  restsUntilMs: number;
  cpuMs: number;
  /** Whether the query cannot be updated incrementally, so that the next change of its rows needs another run. */
  needsProcess: boolean;
  process: RunProcess | undefined;
  /** The reason for cancelling the run, once the query has ended or become dormant. */
  forgotten?: AppError;
}

/** Three attempts allow a run to be killed once to free its lane, and once from outside. */
const ATTEMPTS_MAX = 3;
/** After a run, a query pauses for this multiple of the processor time that it used. */
const REST_PER_CPU = 2;

export class RunPool {
  readonly #path: string;
  readonly #config: LiveQueriesConfig;
  readonly #lanes: Readonly<Record<keyof LiveQueriesConfig["runsMax"], Lane>>;
  readonly #histories = new Map<string, History>();
  readonly #processes = new Set<RunProcess>();
  /** The idle processes, each with the timer that stops it. The most recently used process comes last. */
  readonly #idle = new Map<RunProcess, NodeJS.Timeout>();
  readonly #walPause: WalPause;
  #isClosed = false;

  constructor(path: string, config: LiveQueriesConfig) {
    this.#path = path;
    this.#config = config;
    this.#walPause = new WalPause(path, config);
    const { first, quick, slow } = config.runsMax;
    this.#lanes = { first: new Lane(first), quick: new Lane(quick), slow: new Lane(slow) };
  }

  /**
   * Runs a query when its turn comes; `share` identifies its caller. After `close`, the promise never settles, because
   * a rejection would delete the query from the journal, and its clients could not resume after the restart.
   */
  async run(id: string, share: string, begin: () => RunRequest): Promise<Run> {
    const nowMs = systemNow().monotonicMs;
    const fresh = {
      sinceMs: nowMs,
      lane: this.#lanes.first,
      restsUntilMs: 0,
      cpuMs: 0,
      needsProcess: false,
      process: undefined,
    };
    const history = this.#histories.get(id) ?? fresh;
    this.#histories.set(id, history);
    if (history.restsUntilMs > nowMs) await delay(history.restsUntilMs - nowMs);
    for (let attempts = 1; ; attempts++) {
      await history.lane.enter(share);
      await this.#walPause.wait();
      if (this.#isClosed) return new Promise(() => undefined);
      try {
        return await this.#attempt(history, share, begin);
      } catch (thrown) {
        // A process that was killed or has crashed fails with `internal`. After `close`, every error is ignored, and
        // the next iteration waits for ever.
        const mayRetry = asAppError(thrown).code === "internal" && attempts < ATTEMPTS_MAX;
        if (!mayRetry && !this.#isClosed) throw thrown;
      }
    }
  }

  /** Returns a query's milliseconds of work per second, including `otherMs` that it has used outside this pool. */
  costOf(id: string, otherMs: number): number {
    const history = this.#histories.get(id);
    return history === undefined ? 0 : ((history.cpuMs + otherMs) * 1000) / (systemNow().monotonicMs - history.sinceMs);
  }

  /**
   * Cancels the query's run by killing its process. A process that is still starting has not begun the run, and is kept
   * for the next query.
   */
  forget(id: string, reason: AppError): void {
    const history = this.#histories.get(id);
    if (history === undefined) return;
    history.forgotten = reason;
    if (history.process?.isReady === true) history.process.kill(reason);
    this.#histories.delete(id);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const process of this.#processes) process.kill();
    await Promise.all([...this.#processes].map(async ({ gone }) => gone));
  }

  /** Makes one attempt. The caller must hold a slot in `history.lane`, which this method releases. */
  async #attempt(history: History, share: string, begin: () => RunRequest): Promise<Run> {
    const { quick, slow } = this.#lanes;
    const { makeRoomMs, quickMs, runGapMs } = this.#config;
    let occupiedLane = history.lane;
    let timer: NodeJS.Timeout | undefined;
    // A long run moves to the slow lane. If that lane is full and others are waiting, the run is killed, and retried
    // there.
    const makeRoom = (): void => {
      if (occupiedLane === slow) return;
      history.lane = slow;
      if (slow.tryEnter(share)) {
        occupiedLane.leave(share);
        occupiedLane = slow;
      } else if (occupiedLane.hasWaiters) history.process?.kill();
    };
    try {
      history.process = this.#take();
      await history.process.ready();
      if (history.forgotten !== undefined) throw history.forgotten;
      timer = setInterval(makeRoom, makeRoomMs);
      const run = await history.process.run(begin());
      // A first run has a higher threshold, because it also plans the query, perhaps in a process that has just
      // started.
      history.lane = run.cpuMs > (occupiedLane === this.#lanes.first ? makeRoomMs : quickMs) ? slow : quick;
      history.cpuMs += run.cpuMs;
      history.restsUntilMs = systemNow().monotonicMs + Math.max(runGapMs, run.cpuMs * REST_PER_CPU);
      // With the unit `query`, keys only filter out irrelevant changes, and every other change needs a full run.
      history.needsProcess = !run.isKeyed || run.planned.plan.keyed?.unit === "query";
      return run;
    } finally {
      clearInterval(timer);
      if (history.process?.isAlive === true) this.#giveBack(history.process);
      history.process = undefined;
      occupiedLane.leave(share);
    }
  }

  /** Returns the most recently used idle process, so that the others can time out, or starts a new one. */
  #take(): RunProcess {
    const warm = [...this.#idle.keys()].findLast(({ isAlive }) => isAlive);
    if (warm !== undefined) {
      this.#removeFromIdle(warm);
      return warm;
    }
    const process = new RunProcess(this.#path, this.#config);
    this.#processes.add(process);
    void process.gone.then(() => {
      this.#removeFromIdle(process);
      this.#processes.delete(process);
    });
    return process;
  }

  #removeFromIdle(process: RunProcess): void {
    clearInterval(this.#idle.get(process));
    this.#idle.delete(process);
  }

  /**
   * Makes a process idle, and kills it after a while. The last one is kept while any query needs a run for every
   * change, because starting a process takes a tenth of a second.
   */
  #giveBack(process: RunProcess): void {
    const endIfSpare = (): void => {
      if (this.#idle.size === 1 && [...this.#histories.values()].some(({ needsProcess }) => needsProcess)) return;
      this.#removeFromIdle(process);
      process.kill();
    };
    this.#idle.set(process, setInterval(endIfSpare, this.#config.processIdleMs));
  }
}
