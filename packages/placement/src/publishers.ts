/**
 * If a network partition splits a region, each side may have a publisher of its own. The two may not notice each
 * other: both overwrite the same row, so each may find its own heartbeat whenever it reads that row.
 *
 * A router, however, sees their heartbeats alternate. This class detects that, and also measures how long a region has
 * had a single publisher.
 */

/**
 * The most that one pause between heartbeats adds to an agent's time as sole publisher. During a longer pause, the
 * router may have missed a rival's heartbeats.
 */
const PAUSE_COUNTED_MS_MAX = 30_000;
/** Rival publishers send equally often, so neither sends more than this many heartbeats in a row. */
const BEATS_IN_TURN_MAX = 2;
/** This many changes of publisher prove a rivalry: A → B → A → B. A mere restart of A causes two: A → B → A. */
const CHANGES_MIN = 3;

/** The heartbeats that one agent has sent in a row. */
interface Run {
  /** The agent's URL, which identifies it. */
  readonly api: string | undefined;
  /** When the latest heartbeat arrived. */
  readonly heardMs: number;
  /** How long this agent has been the sole publisher. */
  readonly forMs: number;
  readonly beats: number;
  /** The URL of the previous publisher. */
  readonly former: string | undefined;
  /** How many times in a row publishing has passed between these two agents. */
  readonly changes: number;
}

export interface Publishing {
  /** For how long the router has heard only the present publisher. */
  readonly solePublisherMs: number;
  /** The URL of an agent whose heartbeats alternate with the present publisher's. */
  readonly rival?: string;
}

export class Publishers {
  readonly #runs = new Map<string, Run>();

  /**
   * Records a heartbeat from the agent at the URL `api`. `heardMs` is a monotonic time. `hearsMost` is false if this
   * router cannot reach most routers. A rival could then be publishing to the other routers unseen, so the agent's time
   * as sole publisher is reset.
   */
  recordHeartbeat(region: string, api: string | undefined, heardMs: number, hearsMost = true): void {
    const run = this.#runs.get(region);
    if (run !== undefined && run.api === api) {
      const forMs = hearsMost ? run.forMs + Math.min(heardMs - run.heardMs, PAUSE_COUNTED_MS_MAX) : 0;
      this.#runs.set(region, { ...run, heardMs, forMs, beats: run.beats + 1 });
      return;
    }
    // The publisher has changed. In A → B → A, A's return is an alternation if B has sent only a few heartbeats.
    const isAlternation = run !== undefined && run.former === api && run.beats <= BEATS_IN_TURN_MAX;
    this.#runs.set(region, {
      api,
      heardMs,
      forMs: 0,
      beats: 1,
      former: run?.api,
      changes: isAlternation ? run.changes + 1 : 1,
    });
  }

  of(region: string): Publishing {
    const { forMs = 0, beats = 0, changes = 0, former } = this.#runs.get(region) ?? {};
    const takesTurns = former !== undefined && changes >= CHANGES_MIN && beats <= BEATS_IN_TURN_MAX;
    return { solePublisherMs: Math.floor(forMs), ...(takesTurns && { rival: former }) };
  }
}
