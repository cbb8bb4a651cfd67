/**
 * The five recurring tasks of the membership protocol. `Membership` calls `run` when a task's timer fires, and the task
 * then sets its next timer with `outbox.scheduleTask`. The roster is this node's list of members.
 *
 *   probe       Suspects the members that did not respond in the last round, and pings the next few.
 *   gossip      Sends queued rumours (news about members) to a few random members. It pauses while there are none.
 *   join        Asks seeds and former members for their rosters, unless they are live members already.
 *   reconnect   Contacts one dead or departed member, which reunites the two sides after a network partition. It also
 *               repeats the inquiries about suspects, because it is the one task whose interval never grows.
 *   reap        Drops the expired records of such members, and checks whether flapping members have become stable.
 */
import { type Now, type Rng, unreachable } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { PeriodicTask } from "./effects.ts";
import type { FlapDetector } from "./flap-detection.ts";
import type { LocalHealth } from "./health.ts";
import type { JoinAddresses } from "./join.ts";
import type { MemberStateMachine } from "./member-state.ts";
import type { Outbox } from "./outbox.ts";
import type { Probe } from "./probe.ts";
import type { Roster } from "./roster.ts";

interface Components {
  readonly config: MembershipConfig;
  readonly rng: Rng;
  readonly roster: Roster;
  readonly outbox: Outbox;
  readonly health: LocalHealth;
  readonly memberStates: MemberStateMachine;
  readonly probe: Probe;
  readonly joinAddresses: JoinAddresses;
  readonly flapDetector: FlapDetector;
}

export class PeriodicTasks {
  readonly #components: Components;

  constructor(components: Components) {
    this.#components = components;
  }

  /** Starts all tasks except gossip, which the first rumour starts. */
  start(now: Now): void {
    const { config, outbox, probe } = this.#components;
    this.#join(now);
    // The callback says who has accused a suspect member, and none is suspect yet. A round sets its own next timer.
    probe.beginRound(now, () => undefined);
    outbox.scheduleTask("reconnect", config.reconnectIntervalMs, now);
    outbox.scheduleTask("reap", config.reapIntervalMs, now);
  }

  run(kind: PeriodicTask, now: Now): void {
    switch (kind) {
      case "probe":
        return this.#nextProbeRound(now);
      case "gossip":
        return this.#gossip(now);
      case "join":
        return this.#join(now);
      case "reconnect":
        return this.#reconnect(now);
      case "reap":
        return this.#reap(now);
      default:
        return unreachable(kind);
    }
  }

  #nextProbeRound(now: Now): void {
    const { memberStates, probe } = this.#components;
    for (const silent of probe.endRound()) memberStates.accuse(silent, now);
    probe.beginRound(now, (node) => memberStates.accuserOf(node));
  }

  #gossip(now: Now): void {
    const { config, rng, roster, outbox, health } = this.#components;
    const peers = rng.shuffle(roster.aliveOrSuspect()).slice(0, config.gossipFanout);
    // The outbox fills each empty datagram with rumours. Once none are left, the next rumour restarts the timer.
    for (const { address } of peers) if (outbox.hasRumours) outbox.send(address, [], now);
    if (!outbox.hasRumours || peers.length === 0) return;
    outbox.scheduleTask("gossip", config.gossipIntervalMs * health.slowdown, now);
  }

  #join(now: Now): void {
    const { roster, outbox, joinAddresses } = this.#components;
    for (const address of joinAddresses.next(roster)) {
      outbox.send(address, [{ kind: "roster-request" }], now);
    }
    outbox.scheduleTask("join", joinAddresses.nextBackoffMs(), now);
  }

  /**
   * Tells one random dead or departed member what the roster says about it, since probes and gossip skip such members.
   * A dead member may only have been unreachable, and can then object. A departed member may have restarted from an old
   * disk, so that its messages look older than its departure. It is ignored until it learns of that and restarts.
   */
  #reconnect(now: Now): void {
    const { config, rng, roster, outbox, memberStates } = this.#components;
    memberStates.checkSuspects(now);
    const goneMember = rng.pick(roster.deadOrLeft());
    const entry = goneMember === undefined ? undefined : roster.get(goneMember.nodeId);
    if (entry !== undefined) {
      const accusation = roster.rumourOf(entry, now);
      outbox.send(entry.member.address, [accusation, { kind: "roster-request" }], now);
    }
    outbox.scheduleTask("reconnect", config.reconnectIntervalMs, now);
  }

  #reap(now: Now): void {
    const { config, roster, outbox, joinAddresses, flapDetector } = this.#components;
    const expiredMembers = roster.reap(now);
    // A partition can outlast a record, so the join task keeps contacting the dead ones among them.
    joinAddresses.noteForgotten(expiredMembers);
    flapDetector.review(now);
    outbox.scheduleTask("reap", config.reapIntervalMs, now);
  }
}
