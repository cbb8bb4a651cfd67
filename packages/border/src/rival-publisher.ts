/**
 * Detects a network partition within a region. Normally one agent, the publisher, sends the region's heartbeats to the
 * routers. If an agent keeps sending them although it is not a live member here, it is a "rival": the publisher of the
 * other side. Agents are identified by their URLs.
 */
import { RecentMembers } from "./recent-members.js";
import { hasKeptPublishing, type Suspect } from "./rival-suspect.js";

interface LastHeartbeat {
  /** Undefined if the router has no heartbeat. */
  readonly publisher: string | undefined;
  readonly ageMs: number;
  /** Another agent whose heartbeats take turns with the publisher's. Routers of earlier releases never report one. */
  readonly alternatesWith: string | undefined;
}

/** How long a rival or a former member is remembered. */
const REMEMBERED_MS = 60_000;

export class RivalPublisher {
  /** The latest agent that has sent a heartbeat without being a live member. */
  #candidate: Suspect | undefined;
  readonly #recentMembers = new RecentMembers(REMEMBERED_MS);
  #updatedMs = 0;

  /** Call it when a member joins, or a live one leaves. */
  noteMet(url: string, nowMs: number): void {
    this.#recentMembers.add(url, nowMs);
  }

  /** Call it with the region's last heartbeat, as a router reports it. */
  update(heartbeat: LastHeartbeat, liveMembers: ReadonlySet<string>, nowMs: number): void {
    this.#updatedMs = nowMs;
    if (this.#candidate !== undefined && liveMembers.has(this.#candidate.url)) this.#candidate = undefined;

    // An outsider whose heartbeats take turns with another agent's is evidently running, and is a rival at once.
    const alternating = this.#findAlternatingOutsider(heartbeat, liveMembers, nowMs);
    if (alternating !== undefined) {
      this.#candidate = { url: alternating, suspectedAtMs: nowMs, lastHeartbeatMs: nowMs, wasSeenAlternating: true };
      return;
    }

    // A single heartbeat only makes an outsider a candidate, because it may have died since. It becomes a rival
    // (`hasKeptPublishing`) once it sends another heartbeat clearly after `suspectedAtMs`.
    const { publisher, ageMs } = heartbeat;
    if (publisher === undefined || liveMembers.has(publisher)) return;
    const lastHeartbeatMs = nowMs - ageMs;
    if (this.#candidate?.url === publisher) this.#candidate.lastHeartbeatMs = lastHeartbeatMs;
    else this.#candidate = { url: publisher, suspectedAtMs: nowMs, lastHeartbeatMs, wasSeenAlternating: false };
  }

  /** If the router sees two agents taking turns, returns one of them that is not a member here. */
  #findAlternatingOutsider(
    { publisher, alternatesWith }: LastHeartbeat,
    liveMembers: ReadonlySet<string>,
    nowMs: number,
  ): string | undefined {
    if (alternatesWith === undefined) return undefined;
    // A recent member does not count, because a publisher that restarts and then stops causes the same pattern.
    const isOrWasMember = (url: string): boolean => liveMembers.has(url) || this.#recentMembers.has(url, nowMs);
    return [alternatesWith, publisher].find((url) => url !== undefined && !isOrWasMember(url));
  }

  /** The rival's URL, if there was a rival at the last `update`. */
  get confirmed(): string | undefined {
    if (this.#candidate === undefined || !hasKeptPublishing(this.#candidate)) return undefined;
    // Two publishers overwrite each other's heartbeat, so the rival does not appear in every update.
    const isRecent = this.#updatedMs - this.#candidate.lastHeartbeatMs < REMEMBERED_MS;
    return isRecent ? this.#candidate.url : undefined;
  }
}
