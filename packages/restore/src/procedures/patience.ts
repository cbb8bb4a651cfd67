/**
 * Decides how long a restore command waits for its agents: for their stages before the commit, and for their switch
 * after it. Giving up after the commit changes nothing for an agent, which still restores itself.
 */
import type { RestorePlan } from "./request.ts";

/** The lowest speed at which an agent is expected to download, or to build a database. */
const BYTES_PER_MS_MIN = 1000;

/** `out`: the agent has failed, or cannot be asked. */
export type StageState = "building" | "ready" | "out";

const STAGED_WITHIN_MS = 60_000;
/** Once most stages are ready, the others get half as much time again, and at least this much. */
const STRAGGLERS_MS_MIN = 1500;

export function stagingLimitMs(bytes: number): number {
  return STAGED_WITHIN_MS + bytes / BYTES_PER_MS_MIN;
}

export class StagingWait {
  readonly #beganMs: number;
  readonly #limitMs: number;
  #stragglersUntilMs: number | undefined;

  /** `bytes` is the size of the new database. */
  constructor(bytes: number, nowMs: number) {
    this.#beganMs = nowMs;
    this.#limitMs = stagingLimitMs(bytes);
  }

  /** `overdue`: the time is up, and no more than half of the stages are ready. */
  judge(stages: readonly StageState[], nowMs: number): "wait" | "done" | "overdue" {
    if (!stages.includes("building")) return "done";
    const elapsedMs = nowMs - this.#beganMs;
    const areMostReady = 2 * stages.filter((state) => state === "ready").length > stages.length;
    if (!areMostReady) return elapsedMs < this.#limitMs ? "wait" : "overdue";
    this.#stragglersUntilMs ??= Math.min(this.#limitMs, elapsedMs + Math.max(STRAGGLERS_MS_MIN, elapsedMs / 2));
    return elapsedMs < this.#stragglersUntilMs ? "wait" : "done";
  }
}

/**
 * - `silent`: the agent does not respond, although it should keep its port open.
 * - `restarting`: the agent does not respond, and is expected not to. It runs 0.7.0, or has only just been started.
 * - `stuck`: the agent reports that it cannot switch.
 * - `failing`: the agent responds with errors, or does not find the restore in its store.
 */
export type Condition = "ready" | "progressing" | "silent" | "restarting" | "stuck" | "failing";

/** The limit of the whole wait, apart from the time for the download. It covers the turns of agents of 0.7.0. */
const SWITCHED_WITHIN_MS = 480_000;
/** A finding may end with the agent's next attempt, and a service manager may bring back an agent that has crashed. */
const RECOVERED_WITHIN_MS = 10_000;
/** The time for an agent's start, which is also how long agents of 0.7.0 wait for a peer in its turn. */
const STARTED_WITHIN_MS = 30_000;
/** How long the store may fail for all agents. */
const OUTAGE_MS_MAX = 120_000;
/** The lowest speed at which a starting agent is expected to unpack and verify its download. */
const UNPACKED_BYTES_PER_MS_MIN = 10_000;
/** A restarting host may be this many times slower than the slowest agent that has restarted. */
const SLOWNESS_MAX = 3;

/** When the first and the latest poll that found an agent in its present condition began. */
interface Observed {
  readonly condition: Condition;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Waits while any agent makes progress, and gives the others a time that depends on their trouble. */
export class Patience {
  readonly #size: Pick<RestorePlan, "bytes" | "storedBytes">;
  readonly #deadlineMs: number;
  readonly #agents = new Map<string, Observed>();
  #slowestRestartMs = 0;

  constructor(size: Pick<RestorePlan, "bytes" | "storedBytes">, nowMs: number) {
    this.#size = size;
    this.#deadlineMs = nowMs + SWITCHED_WITHIN_MS + size.bytes / BYTES_PER_MS_MIN;
  }

  /** Call it after each poll, but only for agents that the command waits for. `askedMs` is when the poll began. */
  observe(agent: string, condition: Condition, askedMs: number): void {
    const before = this.#agents.get(agent);
    const sinceMs = before?.condition === condition ? before.sinceMs : askedMs;
    if (before?.condition === "restarting" && condition !== "restarting")
      this.#slowestRestartMs = Math.max(this.#slowestRestartMs, askedMs - before.sinceMs);
    this.#agents.set(agent, { condition, sinceMs, untilMs: askedMs });
  }

  /** Only polls use up an agent's time, so a command that was suspended asks again before it gives up. */
  get isOver(): boolean {
    const agents = [...this.#agents.values()];
    const limits = this.#limitsMs(agents.some(({ condition }) => condition === "ready"));
    return agents.every(
      ({ condition, sinceMs, untilMs }) => untilMs > this.#deadlineMs || untilMs - sinceMs >= limits[condition],
    );
  }

  /** Until one agent is ready, nothing shows how long a restart takes, or that the store works for anybody. */
  #limitsMs(isAnyReady: boolean): Record<Condition, number> {
    const { bytes, storedBytes } = this.#size;
    const unpackingMs = bytes / UNPACKED_BYTES_PER_MS_MIN;
    const restartMs = STARTED_WITHIN_MS + storedBytes / BYTES_PER_MS_MIN + unpackingMs;
    return {
      ready: 0,
      progressing: Infinity,
      silent: isAnyReady ? RECOVERED_WITHIN_MS + unpackingMs : restartMs,
      restarting: isAnyReady ? Math.max(restartMs, SLOWNESS_MAX * this.#slowestRestartMs) : Infinity,
      stuck: RECOVERED_WITHIN_MS,
      failing: isAnyReady ? STARTED_WITHIN_MS : OUTAGE_MS_MAX,
    };
  }
}
