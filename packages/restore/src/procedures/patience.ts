/**
 * Decides how long a restore command waits for its agents. It waits while any agent makes progress, and gives the
 * others a time that depends on their trouble. Giving up changes nothing for an agent, which still restores itself.
 */
import { TURN_LIMITS } from "@patina/backup";
import type { RestorePlan } from "./request.ts";

/**
 * - `silent`: the agent does not respond. It may be restarting, or dead.
 * - `stuck`: the agent reports that it cannot switch.
 * - `failing`: the agent responds with errors, or does not find the restore in its store.
 */
export type Condition = "ready" | "progressing" | "silent" | "stuck" | "failing";

/** The limit of the whole wait, apart from the time for the turns and for the download at `BYTES_PER_MS_MIN`. */
const RESTART_WITHIN_MS = 300_000;
const BYTES_PER_MS_MIN = 1000;
/** The lowest speed at which a starting agent is expected to unpack and verify its download. */
const UNPACKED_BYTES_PER_MS_MIN = 10_000;
/** A silent host may be this many times slower than the slowest agent that has restarted. */
const SLOWNESS_MAX = 3;
/** A finding may be left over from before the commit, or may end with the agent's next attempt. */
const STUCK_MS = 10_000;

/** When the first and the latest poll that found an agent in its present condition began. */
interface Observed {
  readonly condition: Condition;
  readonly sinceMs: number;
  readonly untilMs: number;
}

export class Patience {
  readonly #size: Pick<RestorePlan, "bytes" | "storedBytes">;
  readonly #deadlineMs: number;
  readonly #agents = new Map<string, Observed>();
  #slowestRestartMs = 0;

  constructor(size: Pick<RestorePlan, "bytes" | "storedBytes">, nowMs: number) {
    this.#size = size;
    this.#deadlineMs = nowMs + TURN_LIMITS.settleMs + RESTART_WITHIN_MS + size.bytes / BYTES_PER_MS_MIN;
  }

  /** Call it after each poll, but only for agents that the command waits for. `askedMs` is when the poll began. */
  observe(agent: string, condition: Condition, askedMs: number): void {
    const before = this.#agents.get(agent);
    const sinceMs = before?.condition === condition ? before.sinceMs : askedMs;
    if (before?.condition === "silent" && condition !== "silent")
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
    const { turnMs, blockedMs } = TURN_LIMITS;
    const restoringMs = storedBytes / BYTES_PER_MS_MIN + bytes / UNPACKED_BYTES_PER_MS_MIN;
    return {
      ready: 0,
      progressing: Infinity,
      silent: isAnyReady ? Math.max(turnMs + restoringMs, SLOWNESS_MAX * this.#slowestRestartMs) : Infinity,
      stuck: STUCK_MS,
      failing: isAnyReady ? turnMs : blockedMs,
    };
  }
}
