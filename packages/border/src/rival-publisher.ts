/**
 * Detects a "rival": an agent that publishes this region's apps to the routers from the other side of a network
 * partition. A publisher sends heartbeats to the routers, so a rival is an agent that keeps sending them although it is
 * not a live member here. `OtherAgents` passes in a router's last heartbeat. Agents are identified by URL (`api`).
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

/** An agent that has sent a heartbeat although it is not a live member here. */
interface Candidate {
  readonly api: string;
  /** When it was first suspected. A heartbeat after this time confirms that it is a rival. */
  readonly sinceMs: number;
  /** The time of its last heartbeat. */
  beatMs: number;
}

export class RivalPublisher {
  #candidate: Candidate | undefined;
  /** When each agent last joined or left, by its URL. Entries older than a minute are dropped. */
  readonly #metMs = new Map<string, number>();
  /** When `update` last ran. `confirmed` uses it as the current time. */
  #updatedMs = 0;

  update({ publisher, ageMs, alternatesWith }: LastHeartbeat, liveMembers: ReadonlySet<string>, nowMs: number): void {
    this.#updatedMs = nowMs;
    if (this.#candidate !== undefined && liveMembers.has(this.#candidate.api)) this.#candidate = undefined;

    const isOutsider = (api: string | undefined): api is string => api !== undefined && !liveMembers.has(api);

    // If the router sees two agents taking turns, an outsider among them is a rival at once. The exception is one that
    // was just here, because a publisher that restarts and then stops or crashes causes the same pattern.
    if (alternatesWith !== undefined) {
      const rival = [alternatesWith, publisher].filter(isOutsider).find((api) => !this.#wasHereRecently(api, nowMs));
      if (rival !== undefined) return this.#confirmAtOnce(rival, nowMs);
    }
    if (isOutsider(publisher)) this.#recordOutsidersHeartbeat(publisher, nowMs - ageMs, nowMs);
  }

  #confirmAtOnce(api: string, nowMs: number): void {
    // Treat the agent as if it had always been suspected, so that this heartbeat already counts as the confirmation.
    this.#candidate = { api, sinceMs: -Infinity, beatMs: nowMs };
  }

  /** One heartbeat only makes its sender a candidate, because it may have died since. A later one confirms it. */
  #recordOutsidersHeartbeat(publisher: string, beatMs: number, nowMs: number): void {
    if (this.#candidate?.api === publisher) this.#candidate.beatMs = beatMs;
    else this.#candidate = { api: publisher, sinceMs: nowMs, beatMs };
  }

  /** The rival's URL, if there is a rival. */
  get confirmed(): string | undefined {
    if (this.#candidate === undefined) return undefined;
    const { api, sinceMs: suspectedAtMs, beatMs: lastHeartbeatMs } = this.#candidate;
    const hasPublishedAgain = lastHeartbeatMs > suspectedAtMs + MARGIN_MS;
    const isRecent = this.#updatedMs - lastHeartbeatMs < REMEMBERED_MS;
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
