/**
 * A worker may have failed seconds before it is declared dead, or be running while its changes fail to reach this
 * agent. Either way, our rows may list machines which have stopped. Such a worker is _unconfirmed_, and endpoint lists
 * prefer the machines of other workers in its region.
 *
 * This file finds those workers. The result is not stored. There are four causes:
 *
 * - `suspected`: gossip suspects the peer, and a second member has confirmed its silence. This ends when it responds.
 * - `late`: the peer's changes have been overdue for 5 s, and lag by over 8 s. This ends when the lag is below 3 s.
 * - `returning`: the peer was declared dead. This ends when its changes up to its return have arrived. If it has
 *   restarted, they must include the state of its leases, because a reboot expires them.
 * - `flapping`: the peer lost contact again within 30 s of a return. This ends after 30 s of steady contact.
 *
 * The membership protocol's own flap detection is too coarse for this. It counts only declared deaths, and needs four.
 */
import { isMajority, isUpFor } from "@patina/base";
import type { AgentSeen } from "./host-states.ts";
import type { Unconfirmed } from "./out.ts";

/** Another agent of the region, as this one sees it. */
export interface Peer {
  readonly node: string;
  readonly worker: string;
  readonly state: AgentSeen["state"];
  /** Changes with each start of its process. */
  readonly boot: number;
  /** The peer's latest changes are overdue at this agent. The cause `late` also needs a large and lasting lag. */
  readonly isLate: boolean;
  /** Since when the silence of this suspected peer has been confirmed. */
  readonly silentSinceMs?: number | undefined;
}

/** The state of the agent that evaluates its peers. */
interface Observer {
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

/**
 * If a larger share of the running workers is unconfirmed, none is reported. The fault is then probably at this agent,
 * or too widespread to route around. Suspected workers never cause that: they only fill the room that is left.
 */
const UNCONFIRMED_SHARE_MAX = 1 / 3;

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

export class UnconfirmedWorkerDetector {
  /** By node id. Healthy peers have no entry. */
  readonly #troubles = new Map<string, PeerTrouble>();

  /**
   * Returns the unconfirmed workers, each with the cause. Call it every second, and whenever a member's state changes.
   */
  evaluate(peers: readonly Peer[], observer: Observer, nowMs: number): Map<string, Unconfirmed> {
    this.#forgetFormerPeers(peers);
    const self = { ...observer, isCutOff: observer.isCutOff || areMostPeersLate(peers) };
    const unconfirmed = new Map<string, Unconfirmed>();
    const confirmed = new Set([observer.worker]);
    for (const peer of peers) {
      const cause = this.#evaluatePeer(peer, self, nowMs);
      if (peer.state === "dead") continue;
      if (cause !== undefined) unconfirmed.set(peer.worker, cause);
      else if (peer.state !== "left") confirmed.add(peer.worker);
    }
    // Several agents can have the same worker name, and one confirmed agent is enough.
    for (const worker of confirmed) unconfirmed.delete(worker);
    const runningCount = unconfirmed.size + confirmed.size;
    const countMax = Math.floor(runningCount * UNCONFIRMED_SHARE_MAX);
    const reported = unconfirmed.size > countMax ? new Map<string, Unconfirmed>() : unconfirmed;
    for (const worker of suspectedWorkers(peers, observer.worker))
      if (reported.size < countMax && !reported.has(worker)) reported.set(worker, "suspected");
    return reported;
  }

  /**
   * The running peers whose leases count as expired for now, as of the last `evaluate`. No limit on their number is
   * needed, because this only prolongs their absence by a few seconds.
   */
  withUnknownLeases(peers: readonly Peer[], nowMs: number): Peer[] {
    return peers.filter(({ node, state }) => state !== "dead" && this.#troubles.get(node)?.mayHaveLostLeases(nowMs));
  }

  #forgetFormerPeers(peers: readonly Peer[]): void {
    const currentNodes = new Set(peers.map(({ node }) => node));
    for (const node of this.#troubles.keys()) if (!currentNodes.has(node)) this.#troubles.delete(node);
  }

  /** Updates the peer's history, and returns why the peer is unconfirmed, if it is. */
  #evaluatePeer(peer: Peer, observer: Observer, nowMs: number): Unconfirmed | undefined {
    const { node, state, boot, isLate } = peer;
    if (state === "left") {
      // The agent has stopped cleanly, so its restart will be neither a return nor a flap.
      this.#troubles.delete(node);
      return undefined;
    }
    const earlierTrouble = this.#troubles.get(node);
    const hasTroubleNow = isLate || state === "dead";
    if (!hasTroubleNow && earlierTrouble === undefined) return undefined;

    const trouble = earlierTrouble?.forBoot(boot) ?? new PeerTrouble(boot);
    const cause = trouble.update(peer, observer, nowMs);
    if (trouble.isOver) this.#troubles.delete(node);
    else this.#troubles.set(node, trouble);
    return cause;
  }
}

/** The workers whose running agents are all silent. The earliest come first, so that they keep their places. */
function suspectedWorkers(peers: readonly Peer[], ownWorker: string): string[] {
  const silent = peers.filter(({ state, silentSinceMs }) => state === "suspect" && silentSinceMs !== undefined);
  if (silent.length === 0) return [];
  const others = peers.filter((it) => isUpFor("presence", it.state) && !silent.includes(it));
  const responding = new Set([ownWorker, ...others.map(({ worker }) => worker)]);
  silent.sort((a, b) => (a.silentSinceMs ?? 0) - (b.silentSinceMs ?? 0));
  return silent.map(({ worker }) => worker).filter((worker) => !responding.has(worker));
}

/**
 * An early sign that this agent's own link has dropped. It finds most peers' changes overdue seconds before gossip
 * suspects enough peers to show that the agent is cut off.
 */
function areMostPeersLate(peers: readonly Peer[]): boolean {
  const expected = peers.filter(({ state, isLate }) => isLate || isUpFor("presence", state));
  const late = expected.filter(({ isLate }) => isLate);
  return isMajority(late.length, expected.length);
}

/** The recent history of one peer that has had trouble. */
class PeerTrouble {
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
