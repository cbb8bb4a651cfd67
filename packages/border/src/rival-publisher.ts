/**
 * Detects a "rival": an agent that publishes this region's apps to the routers from the other side of a network
 * partition. `OtherAgents` passes in the region's last heartbeat, as a router has it. Agents are identified by their
 * URLs. An agent that is not a live member here is a rival in two cases:
 *
 * - The router has seen its heartbeats alternate with another publisher's.
 * - It sent the last heartbeat, and later sends another. One heartbeat proves nothing, since its sender may have died.
 */

interface LastHeartbeat {
  /** Undefined if the router has no heartbeat. */
  readonly publisher: string | undefined;
  readonly ageMs: number;
  /** Another agent whose heartbeats take turns with the publisher's. Routers of earlier releases never report one. */
  readonly alternatesWith: string | undefined;
}

/**
 * How long a rival, or a member's joining or leaving, is remembered. Two publishers overwrite each other's heartbeat,
 * so a router that reports only the last one does not show the rival at every check.
 */
const REMEMBERED_MS = 60_000;

/** A heartbeat's age is only as exact as two hosts' clocks. */
const MARGIN_MS = 5000;

/** A `sinceMs` that precedes every heartbeat, so that the candidate need not send another. */
const CONFIRMED_AT_ONCE = -Infinity;

export class RivalPublisher {
  /**
   * A possible rival. `sinceMs` is when it was first found publishing without being a live member here, and `beatMs` is
   * the time of its last heartbeat. It counts only once it has sent a further heartbeat after `sinceMs`.
   */
  #candidate: { readonly api: string; readonly sinceMs: number; beatMs: number } | undefined;
  /** When each agent last joined or left, by its URL. Entries older than a minute are dropped. */
  readonly #metMs = new Map<string, number>();
  #updatedMs = 0;

  update({ publisher, ageMs, alternatesWith }: LastHeartbeat, liveMembers: ReadonlySet<string>, nowMs: number): void {
    this.#updatedMs = nowMs;
    if (this.#candidate !== undefined && liveMembers.has(this.#candidate.api)) this.#candidate = undefined;

    // A publisher that restarts and then stops or crashes also causes alternating heartbeats, so they prove nothing
    // about an agent that was just here.
    const alternatingAgents = alternatesWith === undefined ? [] : [alternatesWith, publisher];
    const provenRival = alternatingAgents.find(
      (api) => api !== undefined && !liveMembers.has(api) && !this.#wasHereRecently(api, nowMs),
    );
    if (provenRival !== undefined) {
      this.#candidate = { api: provenRival, sinceMs: CONFIRMED_AT_ONCE, beatMs: nowMs };
    } else if (publisher !== undefined && !liveMembers.has(publisher)) {
      this.#recordOutsidersHeartbeat(publisher, nowMs - ageMs, nowMs);
    }
  }

  /** The first heartbeat makes its sender the candidate. Later ones advance `beatMs`, and so confirm it. */
  #recordOutsidersHeartbeat(publisher: string, beatMs: number, nowMs: number): void {
    if (this.#candidate?.api === publisher) this.#candidate.beatMs = beatMs;
    else this.#candidate = { api: publisher, sinceMs: nowMs, beatMs };
  }

  /** The rival's URL, if there is a rival. */
  get confirmed(): string | undefined {
    if (this.#candidate === undefined) return undefined;
    const { api, sinceMs, beatMs } = this.#candidate;
    const hasPublishedAgain = beatMs > sinceMs + MARGIN_MS;
    const isRecent = this.#updatedMs - beatMs < REMEMBERED_MS;
    return hasPublishedAgain && isRecent ? api : undefined;
  }

  /** Call it when a member joins, or a live one leaves. */
  noteMet(api: string, nowMs: number): void {
    for (const met of this.#metMs.keys()) if (!this.#wasHereRecently(met, nowMs)) this.#metMs.delete(met);
    this.#metMs.set(api, nowMs);
  }

  #wasHereRecently(api: string, nowMs: number): boolean {
    return nowMs - (this.#metMs.get(api) ?? -Infinity) < REMEMBERED_MS;
  }
}
