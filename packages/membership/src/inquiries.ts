/**
 * Probes one member out of turn, to verify what this node has heard or concluded about it. An _inquiry_ is a direct
 * ping followed by indirect ones, like any probe, but it accuses nobody and leaves the local health score alone.
 *
 *   the member is                     a response shows that             a helper's nack shows that
 *   suspected                         the accusation is false           its silence is confirmed
 *   dead, but rumoured to be back     it is back
 *   dead, and is being rechecked      it will refute its death          its silence is confirmed
 *
 * A confirmed silence takes two members that cannot reach the target, so neither a sick accuser nor an isolated
 * observer can cause one. The agent uses it to move traffic long before the member is declared dead.
 */
import type { NodeId, Now, Rng } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { LocalHealth } from "./health.ts";
import type { Message, Rumour } from "./message.ts";
import type { Outbox } from "./outbox.ts";
import type { Roster } from "./roster.ts";

interface Inquiry {
  readonly seq: number;
  readonly startedMs: number;
  readonly endMs: number;
  /** The members that were asked to probe the target. Undefined until the direct ping times out. */
  helpers: readonly NodeId[] | undefined;
  /** `due` from the first nack until the silence is reported. */
  report: "none" | "due" | "sent";
  claim: Claim | undefined;
}

/** Another member's report that a dead member is back. */
interface Claim {
  readonly rumour: Rumour;
  readonly reporter: NodeId;
}

export class Inquiries {
  readonly #config: MembershipConfig;
  readonly #roster: Roster;
  readonly #health: LocalHealth;
  readonly #outbox: Outbox;
  readonly #rng: Rng;
  readonly #running = new Map<NodeId, Inquiry>();
  readonly #silentSuspects = new Set<NodeId>();

  constructor(config: MembershipConfig, roster: Roster, health: LocalHealth, outbox: Outbox, rng: Rng) {
    this.#config = config;
    this.#roster = roster;
    this.#health = health;
    this.#outbox = outbox;
    this.#rng = rng;
  }

  /** Checks a suspect, unless its silence is already confirmed. An overloaded node trusts none of its suspicions. */
  checkSuspect(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    if (!this.#silentSuspects.has(node) && this.#health.slowdown === 1) this.check(node, accuser, now);
  }

  /** Returns false if there is no room for another inquiry. */
  checkReturn(rumour: Rumour, reporter: NodeId, now: Now): boolean {
    this.check(rumour.member.nodeId, undefined, now);
    const inquiry = this.#running.get(rumour.member.nodeId);
    if (inquiry !== undefined) inquiry.claim = { rumour, reporter };
    return inquiry !== undefined;
  }

  /** Begins an inquiry about a member that is not alive, unless one is running or `inquiriesMax` is reached. */
  check(node: NodeId, accuser: NodeId | undefined, now: Now): void {
    const { inquiriesMax, directTimeoutMinMs, directTimeoutMaxMs, probeIntervalMs } = this.#config;
    const entry = this.#roster.get(node);
    if (entry === undefined || entry.member.state === "alive") return;
    if (this.#running.has(node) || this.#running.size >= inquiriesMax) return;
    const seq = this.#outbox.ping(node, entry.member.address, now, accuser);
    const { slowdown } = this.#health;
    const startedMs = now.monotonicMs;
    const endMs = startedMs + probeIntervalMs * slowdown;
    this.#running.set(node, { seq, startedMs, endMs, helpers: undefined, report: "none", claim: undefined });
    const atMs = startedMs + entry.rtt.timeoutMs(directTimeoutMinMs, directTimeoutMaxMs) * slowdown;
    this.#outbox.setTimer({ kind: "inquiry", atMs, node, seq }, now);
  }

  /** Handles the timer for the direct ping's timeout, for the report or for the end. It was due at `atMs`. */
  onWake(node: NodeId, seq: number, atMs: number, now: Now): void {
    const inquiry = this.#running.get(node);
    if (inquiry?.seq !== seq) return;
    if (inquiry.helpers === undefined) {
      inquiry.helpers = this.#askHelpers(node, inquiry, now);
      return this.#outbox.setTimer({ kind: "inquiry", atMs: inquiry.endMs, node, seq }, now);
    }
    if (inquiry.report === "due") {
      inquiry.report = "sent";
      if (this.#roster.get(node)?.member.state === "suspect") this.#silentSuspects.add(node);
      this.#outbox.reportSilence(node, true);
    }
    if (atMs >= inquiry.endMs) this.#running.delete(node);
  }

  #askHelpers(target: NodeId, { seq, claim }: Inquiry, now: Now): NodeId[] {
    const entry = this.#roster.get(target);
    if (entry === undefined) return [];
    // The member that has reported a return may be the only one that reaches the target.
    const rank = (node: NodeId): number => (node === claim?.reporter ? 0 : 1);
    const alive = this.#rng.shuffle(this.#roster.aliveOrSuspect().filter(({ state }) => state === "alive"));
    const helpers = alive.sort((a, b) => rank(a.nodeId) - rank(b.nodeId)).slice(0, this.#config.helpersMax);
    const request: Message = { kind: "ping-request", seq, target, address: entry.member.address };
    // A target that this node cannot reach learns of its death only from a helper, and has to refute it.
    const messages = entry.member.state === "dead" ? [this.#roster.rumourOf(entry, now), request] : [request];
    for (const { address } of helpers) this.#outbox.send(address, messages, now);
    return helpers.map(({ nodeId }) => nodeId);
  }

  /** The report waits for a timer even if it is due, so that the responses which have already arrived are read first. */
  onNack(helper: NodeId, seq: number, now: Now): void {
    for (const [node, inquiry] of this.#running) {
      if (inquiry.seq !== seq || inquiry.report !== "none" || inquiry.helpers?.includes(helper) !== true) continue;
      inquiry.report = "due";
      const atMs = Math.max(now.monotonicMs, inquiry.startedMs + this.#config.silenceMinMs);
      this.#outbox.setTimer({ kind: "inquiry", atMs, node, seq }, now);
    }
  }

  /** Returns the rumour of the target's return, if this response has verified one. */
  onRelayedAck(helper: NodeId, target: NodeId, seq: number): Rumour | undefined {
    const inquiry = this.#running.get(target);
    if (inquiry?.seq !== seq || inquiry.helpers?.includes(helper) !== true) return undefined;
    this.end(target);
    return inquiry.claim?.rumour;
  }

  /** Ends the inquiry about a member and withdraws its silence, because it was heard from or has a new record. */
  end(node: NodeId): void {
    this.#running.delete(node);
    if (this.#silentSuspects.delete(node)) this.#outbox.reportSilence(node, false);
  }

  /** Abandons all inquiries after this process has stalled, because their responses may simply be unread. */
  cancel(): void {
    this.#running.clear();
  }
}
