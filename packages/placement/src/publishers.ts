/**
 * Follows which agents publish for each region. The two sides of a partition overwrite each other's heartbeat, so an agent that asks
 * may always find its own. Only a router sees every change between them.
 */

/** A longer pause between two heartbeats proves nothing about its middle. */
const PAUSE_COUNTED_MS_MAX = 30_000;
/** Rivals send equally often, so neither gets in more heartbeats in a row. */
const BEATS_IN_TURN_MAX = 2;
/** A publisher that restarts hands over and takes back, which makes two changes. */
const CHANGES_MIN = 3;

/** The heartbeats that one agent has sent in a row. */
interface Run {
  readonly api: string | undefined;
  readonly heardMs: number;
  readonly forMs: number;
  readonly beats: number;
  /** The publisher before, and how often the two have changed places. */
  readonly former: string | undefined;
  readonly changes: number;
}

export interface Publishing {
  /** For how long the router has heard only the present publisher. */
  readonly solePublisherMs: number;
  /** An agent that takes turns with it. */
  readonly rival?: string;
}

export class Publishers {
  readonly #runs = new Map<string, Run>();

  /**
   * Call it for each heartbeat, with the time of a monotonic clock. `hearsMost` says whether this router hears most routers. If not, the
   * other side of the region may publish at those, so no time counts.
   */
  note(region: string, api: string | undefined, heardMs: number, hearsMost = true): void {
    const run = this.#runs.get(region);
    if (run !== undefined && run.api === api) {
      const forMs = hearsMost ? run.forMs + Math.min(heardMs - run.heardMs, PAUSE_COUNTED_MS_MAX) : 0;
      this.#runs.set(region, { ...run, heardMs, forMs, beats: run.beats + 1 });
      return;
    }
    const isBack = run !== undefined && run.former === api && run.beats <= BEATS_IN_TURN_MAX;
    this.#runs.set(region, {
      api,
      heardMs,
      forMs: 0,
      beats: 1,
      former: run?.api,
      changes: isBack ? run.changes + 1 : 1,
    });
  }

  of(region: string): Publishing {
    const { forMs = 0, beats = 0, changes = 0, former } = this.#runs.get(region) ?? {};
    const takesTurns = former !== undefined && changes >= CHANGES_MIN && beats <= BEATS_IN_TURN_MAX;
    return { solePublisherMs: Math.floor(forMs), ...(takesTurns && { rival: former }) };
  }
}
