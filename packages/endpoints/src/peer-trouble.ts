/**
 * Follows one peer (another agent of the region) that has had trouble lately, to tell whether this agent can trust its
 * copy of the peer's rows. It is updated every second. There are three causes for distrust:
 *
 * - `late`: the peer's changes have been overdue for 5 s, and lag by over 8 s. This ends when the lag is below 3 s.
 * - `returning`: the peer was declared dead. This ends when its changes up to its return have arrived. If it has
 *   restarted, they must include the state of its leases, because a reboot expires them.
 * - `flapping`: the peer lost contact again within 30 s of a return. This ends after 30 s of steady contact.
 */
import { isUpFor } from "@patina/base";
import type { AgentSeen } from "./host-states.js";
import type { Unconfirmed } from "./out.js";

const CONFIRMATION = {
  /** A worker is `late` once this replica may lack changes that the worker made this long ago. */
  behindMs: 8000,
  /** It stays `late` until its lag is below this, so that a lag near the limit does not move traffic back and forth. */
  caughtUpMs: 3000,
  /** This agent must also have seen the delay for this long, because it may overestimate a new process's lag. */
  seenLateMs: 5000,
  /** How long a peer must stay in contact after a return to count as steady. */
  steadyMs: 30_000,
  /** The longest wait for a restarted peer's leases. The peer itself waits ten seconds for their renewal. */
  leasesMs: 15_000,
} as const;

/** Another agent of the region, as this one sees it. */
export interface Peer {
  readonly node: string;
  readonly worker: string;
  readonly state: AgentSeen["state"];
  /** Changes with each start of its process. */
  readonly boot: number;
  /** The peer's latest changes are overdue at this agent. The cause `late` also needs a large and lasting lag. */
  readonly isLate: boolean;
}

/** The state of the agent that evaluates its peers. */
export interface Observer {
  readonly worker: string;
  /** The agent's replica as a whole is current. */
  readonly isCurrent: boolean;
  /** The agent can reach less than half of its region, so a loss of contact may be its own fault. */
  readonly isCutOff: boolean;
  /** Whether this replica has every change that the node made before `untilMs`. */
  readonly hasCaughtUpWith: (node: string, untilMs: number) => boolean;
  /** Whether this agent has yet to learn which of the node's leases have survived the node's start. */
  readonly awaitsLeasesOf?: (node: string) => boolean;
}

export class PeerTrouble {
  readonly #boot: number;
  /** Since when this agent has found the peer's changes overdue. */
  #lateSinceMs: number | undefined;
  /** Whether the delay is large enough, and has lasted long enough, to make the worker `late`. */
  #isLagging = false;
  /** When the peer was last seen dead. Cleared once its changes up to that time have arrived. */
  #deadAtMs: number | undefined;
  /** Whether this process has replaced one that was declared dead. Cleared together with `#deadAtMs`. */
  #hasRestarted: boolean;
  #isOutOfContact = false;
  /** When its last loss of contact ended. Set until it has been steady for long enough. */
  #backAtMs: number | undefined;
  #isFlapping = false;

  constructor(boot: number, deadAtMs?: number) {
    this.#boot = boot;
    this.#deadAtMs = deadAtMs;
    this.#hasRestarted = deadAtMs !== undefined;
  }

  /** Starts afresh if the peer has restarted. Its new process has not flapped or lagged, but must still catch up. */
  forBoot(boot: number): PeerTrouble {
    return boot === this.#boot ? this : new PeerTrouble(boot, this.#deadAtMs);
  }

  /** Returns the current cause for distrust, if there is one. */
  update(peer: Peer, observer: Observer, nowMs: number): Unconfirmed | undefined {
    this.#updateLag(peer, observer, nowMs);
    this.#updateReturn(peer, observer, nowMs);
    this.#updateFlapping(peer, observer, nowMs);
    if (this.#isFlapping) return "flapping";
    if (this.#deadAtMs !== undefined) return "returning";
    // If this agent's whole replica is behind, the lag says nothing about this particular peer.
    return this.#isLagging && observer.isCurrent ? "late" : undefined;
  }

  /** Whether the peer has fully recovered, so that this record can be dropped. */
  get isOver(): boolean {
    const isSteady = !this.#isOutOfContact && this.#backAtMs === undefined;
    const isUpToDate = this.#lateSinceMs === undefined && this.#deadAtMs === undefined;
    return isSteady && isUpToDate;
  }

  /** Whether the peer may just have rebooted, and this agent is still waiting to learn the state of its leases. */
  mayHaveLostLeases(nowMs: number): boolean {
    return this.#hasRestarted && nowMs - (this.#deadAtMs ?? -Infinity) < CONFIRMATION.leasesMs;
  }

  #updateLag({ node, isLate }: Peer, observer: Observer, nowMs: number): void {
    if (!isLate) {
      this.#lateSinceMs = undefined;
      this.#isLagging = false;
      return;
    }
    this.#lateSinceMs ??= nowMs;
    const isOverdueLongEnough = nowMs - this.#lateSinceMs >= CONFIRMATION.seenLateMs;
    const allowedMs = this.#isLagging ? CONFIRMATION.caughtUpMs : CONFIRMATION.behindMs;
    this.#isLagging = isOverdueLongEnough && !observer.hasCaughtUpWith(node, nowMs - allowedMs);
  }

  #updateReturn({ node, state }: Peer, observer: Observer, nowMs: number): void {
    if (state === "dead") this.#deadAtMs = nowMs;
    if (state === "dead" || this.#deadAtMs === undefined) return;
    if (this.mayHaveLostLeases(nowMs) && observer.awaitsLeasesOf?.(node) === true) return;
    if (!observer.hasCaughtUpWith(node, this.#deadAtMs)) return;
    this.#deadAtMs = undefined;
    this.#hasRestarted = false;
  }

  #updateFlapping({ state, isLate }: Peer, observer: Observer, nowMs: number): void {
    // The fault may be at this agent, so a loss of contact is not held against the peer.
    if (observer.isCutOff) return this.#markSteady();

    const isSuspectedAndOverdue = state === "suspect" && isLate;
    if (state === "dead" || isSuspectedAndOverdue) {
      const hadJustReturned = !this.#isOutOfContact && this.#backAtMs !== undefined;
      if (hadJustReturned) this.#isFlapping = true;
      this.#isOutOfContact = true;
    } else if (this.#isOutOfContact) {
      const haveChangesArrived = !isLate && this.#deadAtMs === undefined;
      // Up for "work" means that gossip finds the peer alive, and no longer suspects it.
      if (isUpFor("work", state) && haveChangesArrived) {
        this.#isOutOfContact = false;
        this.#backAtMs = nowMs;
      }
    } else if (this.#backAtMs !== undefined && nowMs - this.#backAtMs >= CONFIRMATION.steadyMs) {
      this.#markSteady();
    }
  }

  #markSteady(): void {
    this.#isOutOfContact = false;
    this.#backAtMs = undefined;
    this.#isFlapping = false;
  }
}
