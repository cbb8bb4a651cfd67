/**
 * Decides which of two copies of a region's lists is newer, and keeps a link from returning to older data. Routers use
 * it when they change agents, and workers when they choose between their replica and their lenders.
 */
import type { AgentStatus } from "../wire/messages.ts";

/** How new a copy is: it has all changes of `generation` up to `currentToMs`. */
export interface Standing {
  readonly generation: number;
  /** Undefined if the sender cannot tell. */
  readonly currentToMs?: number | undefined;
  /** The agent that has the copy. */
  readonly api?: string | undefined;
  /** It comes from a worker of 0.7.0 that is `settling`, and may lack running services that older lists still have. */
  readonly isUnrepaired?: boolean;
}

/** A copy that is at most this much older is accepted at once, so that failovers stay quick. */
const TOLERATED_SETBACK_MS = 5000;
/** Covers a restart, and the 15 seconds for which the restarted agent then looks for a peer with newer data. */
const KEEP_MS = 30_000;

/** How much newer `offered` is than `held`. The result is negative if it is older, and infinite across a restore. */
export function leadMs(offered: Standing, held: Standing): number {
  if (offered.generation < held.generation) return -Infinity;
  if (offered.generation > held.generation) return offered.isUnrepaired === true ? -Infinity : Infinity;
  if (offered.currentToMs === undefined || held.currentToMs === undefined) return 0;
  const aheadMs = offered.currentToMs - held.currentToMs;
  // An agent loses no data when the lag that it reports grows.
  return offered.api !== undefined && offered.api === held.api ? Math.max(0, aheadMs) : aheadMs;
}

/**
 * The newest standing that a link has been offered, and may therefore have served. Older data is refused for `KEEP_MS`.
 * If nothing better has responded by then, the newer data counts as lost, and the mark falls to what is left.
 */
export class HighWaterMark {
  #standing: Standing | undefined;
  /** When older data of each generation was first refused. A generation has an entry only while no later one responds. */
  readonly #refusedSinceMs = new Map<number, number>();

  get standing(): Standing | undefined {
    return this.#standing;
  }

  /** The standing of an agent whose response, to a request sent at `sentMs`, has this status. */
  standingOf(api: string, status: AgentStatus, sentMs: number): Standing {
    const { stale_ms: staleMs, unreached = 0 } = status;
    // A starting agent reports the age of its newest row, which in a quiet region does not mean that it lacks any.
    const isUnknown = status.behind === true || (staleMs === undefined && unreached > 0);
    return {
      api,
      // A router sends 0, and only its lists state their generation.
      generation: status.generation === 0 ? (this.#standing?.generation ?? 0) : status.generation,
      currentToMs: isUnknown ? undefined : sentMs - (staleMs ?? 0),
      isUnrepaired: status.settling === true,
    };
  }

  isAbove(offered: Standing): boolean {
    return this.#standing !== undefined && leadMs(offered, this.#standing) < -TOLERATED_SETBACK_MS;
  }

  /** Returns whether data of this standing may replace what has been served. If so, the mark moves to it. */
  accept(offered: Standing, nowMs: number): boolean {
    this.noteResponse(offered.generation);
    const held = this.#standing;
    if (this.isAbove(offered)) {
      if (nowMs - this.#refusedSinceMs.getOrInsert(offered.generation, nowMs) < KEEP_MS) return false;
      this.#standing = offered;
    } else if (offered.generation === held?.generation) {
      // Keeping the later time prevents a series of tolerated setbacks from adding up.
      const times = [offered.currentToMs, held.currentToMs].filter((it) => it !== undefined);
      this.#standing = { ...offered, currentToMs: times.length > 0 ? Math.max(...times) : undefined };
    } else {
      this.#standing = offered;
    }
    this.#refusedSinceMs.clear();
    return true;
  }

  /** Any response shows that its generation is not lost, even if the agent cannot supply lists now. */
  noteResponse(generation: number): void {
    for (const refused of this.#refusedSinceMs.keys()) if (refused < generation) this.#refusedSinceMs.delete(refused);
  }

  /** Returns whether a list of this generation may be served. A list can raise the mark, but never lowers it. */
  acceptList(generation: number): boolean {
    if (this.isAbove({ generation })) return false;
    if (generation !== this.#standing?.generation) this.#standing = { ...this.#standing, generation };
    return true;
  }
}
