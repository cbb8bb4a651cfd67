/**
 * Decides which running workers are unconfirmed, meaning that this agent cannot be sure that it has their current rows.
 * A worker can be `late` (its changes are overdue), `returning` (it was declared dead, and its changes have not arrived
 * since) or `flapping` (it keeps losing contact). Endpoint lists then prefer the machines of other workers in the same
 * region. The decision changes no host's state, and is not stored. Design decision 96 gives the reasons.
 */
import { isUpFor } from "@patina/base";
import type { AgentSeen } from "./host-states.js";
import type { Unconfirmed } from "./out.js";

const CONFIRMATION = {
  /** A worker is `late` once this replica may lack changes that the worker made this long ago. */
  behindMs: 8000,
  /** It stays `late` until its lag is below this, so that a lag near the limit does not move traffic back and forth. */
  caughtUpMs: 3000,
  /** This agent must also have seen the delay for this long, because its estimate of a new process's lag may be far too high. */
  seenLateMs: 5000,
  /** A worker is `flapping` if it drops out again within this time of a return, and until it has been steady for as long. */
  steadyMs: 30_000,
  /** If a larger share of the running workers is unconfirmed, the fault is probably at this agent, or too widespread to route around. */
  shareMax: 1 / 3,
} as const;

/** Another agent of the region, as this one sees it. */
export interface Peer {
  readonly node: string;
  readonly worker: string;
  readonly state: AgentSeen["state"];
  /** Changes with each start of its process. */
  readonly boot: number;
  /** The peer's latest changes are overdue at this agent. */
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
}

/** What this agent remembers of a peer that has had trouble lately. */
interface Trouble {
  boot: number;
  /** Since when this agent has found the peer's changes overdue. */
  lateSinceMs?: number | undefined;
  /** Whether the delay is large enough, and has lasted long enough, to make the worker `late`. */
  isLagging?: boolean;
  /** When the peer was last seen dead. Cleared once its changes up to that time have arrived. */
  deadAtMs?: number | undefined;
  /** Set while it is out of contact: declared dead, or both suspected and late. */
  isOut?: boolean;
  /** When its last loss of contact ended. Set until it has been steady for long enough. */
  backAtMs?: number | undefined;
  isFlapping?: boolean;
}

export class Confirmation {
  readonly #troubles = new Map<string, Trouble>();

  /** Returns the unconfirmed workers, each with the cause. Call it every second, and whenever a member's state changes. */
  evaluate(peers: readonly Peer[], observer: Observer, nowMs: number): Map<string, Unconfirmed> {
    const known = new Set(peers.map(({ node }) => node));
    for (const node of this.#troubles.keys()) if (!known.has(node)) this.#troubles.delete(node);
    const unconfirmed = new Map<string, Unconfirmed>();
    const confirmed = new Set([observer.worker]);
    // An agent whose own link drops finds most peers late seconds before it suspects enough of them to be in a minority.
    const expected = peers.filter(({ state, isLate }) => isLate || isUpFor("presence", state));
    const isCutOff = observer.isCutOff || expected.filter(({ isLate }) => isLate).length * 2 > expected.length;
    const self = { ...observer, isCutOff };
    for (const peer of peers) {
      const cause = this.#causeOf(peer, self, nowMs);
      if (peer.state === "dead") continue;
      if (cause !== undefined) unconfirmed.set(peer.worker, cause);
      else if (peer.state !== "left") confirmed.add(peer.worker);
    }
    // Several agents can have the same worker name, and one confirmed agent is enough.
    for (const worker of confirmed) unconfirmed.delete(worker);
    const isTooMany = unconfirmed.size > (unconfirmed.size + confirmed.size) * CONFIRMATION.shareMax;
    return isTooMany ? new Map<string, Unconfirmed>() : unconfirmed;
  }

  #causeOf(peer: Peer, observer: Observer, nowMs: number): Unconfirmed | undefined {
    const { node, state, boot, isLate } = peer;
    // An agent that has said goodbye is restarting in order, which is neither a return nor a flap.
    if (state === "left") return void this.#troubles.delete(node);
    if (!isLate && state !== "dead" && !this.#troubles.has(node)) return undefined;
    const before = this.#troubles.get(node);
    // A new process has not flapped or lagged, even if its predecessor has. It still has to catch up after a death.
    const trouble: Trouble = before?.boot === boot ? before : { boot, deadAtMs: before?.deadAtMs };
    noteLag(trouble, peer, observer, nowMs);
    noteContact(trouble, peer, observer, nowMs);
    const { lateSinceMs, deadAtMs, backAtMs, isOut, isFlapping, isLagging } = trouble;
    // A peer is remembered only while it is out of contact, late, catching up, or not yet steady.
    if (isOut === true || (lateSinceMs ?? deadAtMs ?? backAtMs) !== undefined) this.#troubles.set(node, trouble);
    else this.#troubles.delete(node);
    if (isFlapping === true) return "flapping";
    if (deadAtMs !== undefined) return "returning";
    return isLagging === true && observer.isCurrent ? "late" : undefined;
  }
}

/** Updates the fields of `trouble` that decide whether the peer is `late` or `returning`. */
function noteLag(trouble: Trouble, { node, state, isLate }: Peer, observer: Observer, nowMs: number): void {
  trouble.lateSinceMs = isLate ? (trouble.lateSinceMs ?? nowMs) : undefined;
  const isLateLongEnough = nowMs - (trouble.lateSinceMs ?? Infinity) >= CONFIRMATION.seenLateMs;
  const allowedMs = trouble.isLagging === true ? CONFIRMATION.caughtUpMs : CONFIRMATION.behindMs;
  trouble.isLagging = isLateLongEnough && !observer.hasCaughtUpWith(node, nowMs - allowedMs);
  if (state === "dead") trouble.deadAtMs = nowMs;
  else if (trouble.deadAtMs !== undefined && observer.hasCaughtUpWith(node, trouble.deadAtMs))
    trouble.deadAtMs = undefined;
}

/** Updates the fields of `trouble` that decide whether the peer is `flapping`. */
function noteContact(trouble: Trouble, { state, isLate }: Peer, observer: Observer, nowMs: number): void {
  if (observer.isCutOff) {
    // The fault may be at this agent, so the loss of contact is not held against the peer.
    Object.assign(trouble, { isOut: false, backAtMs: undefined, isFlapping: false });
  } else if (state === "dead" || (state === "suspect" && isLate)) {
    // A new loss of contact is a flap if the peer has returned only recently.
    trouble.isFlapping ||= trouble.isOut !== true && trouble.backAtMs !== undefined;
    trouble.isOut = true;
  } else if (trouble.isOut === true) {
    // The peer counts as back only once it responds and its changes have arrived.
    if (state === "alive" && !isLate && trouble.deadAtMs === undefined)
      Object.assign(trouble, { isOut: false, backAtMs: nowMs });
  } else if (nowMs - (trouble.backAtMs ?? Infinity) >= CONFIRMATION.steadyMs) {
    Object.assign(trouble, { backAtMs: undefined, isFlapping: false });
  }
}
