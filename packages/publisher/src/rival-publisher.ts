/**
 * Detects a network partition within a region. Normally one agent, the publisher, sends the region's heartbeats to the
 * routers. A heartbeat may also come from an "outsider", an agent that is not a live member here. The outsider has
 * either died since, or is a "rival": the publisher on the other side of a partition. Agents are identified by their
 * URLs.
 */
import { RecentMembers } from "./recent-members.ts";
import { hasKeptPublishing, type Suspect } from "./rival-suspect.ts";

interface LastHeartbeat {
  /** Undefined if the router has no heartbeat. */
  readonly publisher: string | undefined;
  readonly ageMs: number;
  /** Another agent whose heartbeats take turns with the publisher's. */
  readonly alternatesWith: string | undefined;
}

/** How long a rival or a former member is remembered. */
const REMEMBERED_MS = 60_000;

export class RivalPublisher {
  /** The last outsider that has sent a heartbeat. It may or may not prove to be a rival. */
  #candidate: Suspect | undefined;
  readonly #recentMembers = new RecentMembers(REMEMBERED_MS);
  #updatedMs = 0;

  /** Records recent contact with a member. Call it when a member joins or a live member leaves. */
  recordContact(url: string, nowMs: number): void {
    this.#recentMembers.add(url, nowMs);
  }

  /** Updates the candidate from the region's last heartbeat, as a router reports it. */
  update(heartbeat: LastHeartbeat, liveMembers: ReadonlySet<string>, nowMs: number): void {
    this.#updatedMs = nowMs;
    if (this.#candidate !== undefined && liveMembers.has(this.#candidate.url)) this.#candidate = undefined;

    // There are two proofs that an outsider is still running. The first is immediate: the router sees the outsider's
    // heartbeats alternate with another agent's.
    const alternating = this.#findAlternatingOutsider(heartbeat, liveMembers, nowMs);
    if (alternating !== undefined) {
      this.#candidate = { url: alternating, suspectedAtMs: nowMs, lastHeartbeatMs: nowMs, wasSeenAlternating: true };
      return;
    }

    // The second proof takes several updates: the outsider sends another heartbeat well after it was first suspected.
    // Record both times, which `hasKeptPublishing` compares.
    const { publisher, ageMs } = heartbeat;
    if (publisher === undefined || liveMembers.has(publisher)) return;
    const lastHeartbeatMs = nowMs - ageMs;
    if (this.#candidate?.url === publisher) this.#candidate.lastHeartbeatMs = lastHeartbeatMs;
    else this.#candidate = { url: publisher, suspectedAtMs: nowMs, lastHeartbeatMs, wasSeenAlternating: false };
  }

  /** Returns an outsider whose heartbeats alternate with another agent's, if there is any. */
  #findAlternatingOutsider(
    { publisher, alternatesWith }: LastHeartbeat,
    liveMembers: ReadonlySet<string>,
    nowMs: number,
  ): string | undefined {
    if (alternatesWith === undefined) return undefined;
    // A recent member does not count. If publisher A restarts, the router may hear A, a substitute, and A again. If A
    // then stops, it looks like an alternating outsider, although there is no partition.
    const isOrWasMember = (url: string): boolean => liveMembers.has(url) || this.#recentMembers.has(url, nowMs);
    return [alternatesWith, publisher].find((url) => url !== undefined && !isOrWasMember(url));
  }

  /** The rival's URL, if there was a rival at the last `update`. */
  get confirmed(): string | undefined {
    if (this.#candidate === undefined || !hasKeptPublishing(this.#candidate)) return undefined;
    // A router keeps only the last heartbeat, which may be from either side. The rival is therefore missing from some
    // updates, and is remembered for a while.
    const isRecent = this.#updatedMs - this.#candidate.lastHeartbeatMs < REMEMBERED_MS;
    return isRecent ? this.#candidate.url : undefined;
  }
}
