/**
 * The entry point of the membership protocol, which tracks the cluster's members and detects failures. It implements
 * SWIM over datagrams (Das, Gupta and Motivala, 2002) with the Lifeguard extensions.
 *
 * The class does no I/O. Its driver (the daemon or the simulator) passes each event to `handle`, and carries out the
 * returned effects. For example, the input "a datagram with a ping has arrived" returns the effect "send this ack".
 *
 * This file only creates the components and routes each input: datagrams go to the `Receiver`, and each timer goes to
 * the component that set it. The components share the roster, which is the list of members, and the outbox, which
 * collects the effects until `handle` returns them.
 */
import { assert, type ClusterId, type NodeId, type Now, type Rng, unreachable } from "@patina/base";
import { isAddress } from "./address-syntax.ts";
import { checkMembershipConfig, type MembershipConfig } from "./config.ts";
import type { MembershipEffect, MembershipTimer } from "./effects.ts";
import { FlapDetector } from "./flap-detection.ts";
import { LocalHealth } from "./health.ts";
import { Inquiries } from "./inquiries.ts";
import { JoinAddresses } from "./join.ts";
import { MemberStateMachine } from "./member-state.ts";
import { isGone, type Member, type MemberMeta } from "./member.ts";
import { Outbox } from "./outbox.ts";
import { PeriodicTasks } from "./periodic-tasks.ts";
import { Probe } from "./probe.ts";
import { PushPull } from "./push-pull.ts";
import { Receiver } from "./receiver.ts";
import { Relays } from "./relay.ts";
import { Roster } from "./roster.ts";
import { StallDetector } from "./stall-detector.ts";

export type MembershipInput =
  | { readonly kind: "start" }
  | { readonly kind: "datagram"; readonly from: string; readonly bytes: Uint8Array }
  | { readonly kind: "wake"; readonly timer: MembershipTimer }
  | { readonly kind: "leave" }
  /** An authenticated frame arrived on a replication stream from the node. Like an ack, it proves the node alive. */
  | { readonly kind: "heard"; readonly node: NodeId }
  /**
   * The node's stream broke and its port refuses connections, so its process has exited or the network path is broken.
   */
  | { readonly kind: "unreachable"; readonly node: NodeId }
  /** This node has reached its verdicts on these members in isolation, so it probes them again with helpers. */
  | { readonly kind: "recheck"; readonly nodes: readonly NodeId[] }
  /** A member may be listening at this address. It is contacted once, in the same way as a seed. */
  | { readonly kind: "call"; readonly address: string }
  /** How far this agent's main thread is lagging. Every ack reports the value to other members. */
  | { readonly kind: "lag"; readonly lagMs: number };

export interface MembershipOptions {
  readonly cluster: ClusterId;
  /** `boot` must be greater than at every earlier start, and on disk before the first datagram. */
  readonly self: {
    readonly nodeId: NodeId;
    readonly boot: number;
    readonly address: string;
    readonly meta: MemberMeta;
  };
  /** Addresses to join through. Our own address among them is ignored. */
  readonly seeds: readonly string[];
  /**
   * The result of `members()` before the restart. Dead and departed members stay recorded, and the rest are contacted.
   */
  readonly remembered?: readonly Member[];
  /** Set if that was a moment ago. The rest then stay members too, so that a death is noticed as usual. */
  readonly areRememberedCurrent?: boolean;
  readonly config: MembershipConfig;
  readonly rng: Rng;
}

const UNHEARD_AFTER_PINGS = 3;

export class Membership {
  readonly #config: MembershipConfig;
  readonly #remembered: readonly Member[];
  readonly #areRememberedCurrent: boolean;
  readonly #rng: Rng;
  readonly #roster: Roster;
  readonly #outbox: Outbox;
  readonly #health: LocalHealth;
  readonly #memberStates: MemberStateMachine;
  readonly #probe: Probe;
  readonly #relays: Relays;
  readonly #inquiries: Inquiries;
  readonly #flapDetector: FlapDetector;
  readonly #receiver: Receiver;
  readonly #periodicTasks: PeriodicTasks;
  readonly #stallDetector: StallDetector;
  #phase: "new" | "running" | "left" = "new";

  constructor({ cluster, self, seeds, remembered = [], areRememberedCurrent, config, rng }: MembershipOptions) {
    checkMembershipConfig(config);
    assert(isAddress(self.address) && self.address.length <= config.addressBytesMax, "our address is host:port");
    assert(/^[\x21-\x7e]*$/.test(self.meta.api), "our api address is plain ASCII");
    assert(self.meta.api.length <= config.apiBytesMax, "our api address is within its limit");
    this.#config = config;
    this.#rng = rng;
    this.#areRememberedCurrent = areRememberedCurrent === true;
    this.#remembered = remembered.filter(({ nodeId }) => nodeId !== self.nodeId);
    this.#roster = new Roster(config, { ...self, incarnation: 0, state: "alive" });
    this.#outbox = new Outbox(config, cluster, this.#roster, rng.fork());
    this.#health = new LocalHealth(config);
    this.#flapDetector = new FlapDetector(config, this.#outbox);
    this.#inquiries = new Inquiries(config, this.#roster, this.#health, this.#outbox, rng);
    const shared = {
      config,
      roster: this.#roster,
      outbox: this.#outbox,
      health: this.#health,
      flapDetector: this.#flapDetector,
      inquiries: this.#inquiries,
    };
    this.#memberStates = new MemberStateMachine(shared);
    this.#probe = new Probe(config, this.#roster, this.#health, this.#outbox, rng.fork());
    this.#relays = new Relays(config, this.#roster, this.#outbox);
    const components = {
      ...shared,
      cluster,
      rng,
      memberStates: this.#memberStates,
      probe: this.#probe,
      relays: this.#relays,
      pushPull: new PushPull(config, this.#roster, this.#outbox, rng.fork()),
      joinAddresses: new JoinAddresses(config, seeds, this.#remembered, rng.fork()),
    };
    this.#receiver = new Receiver(components);
    this.#periodicTasks = new PeriodicTasks(components);
    this.#stallDetector = new StallDetector(components);
  }

  /**
   * Handles one input, and returns the effects to carry out. Inputs before `start` and after `leave` are ignored. The
   * driver must deliver all pending datagrams before a timer (`wake`), or a member whose ack has already arrived could
   * be suspected.
   */
  handle(input: MembershipInput, now: Now): MembershipEffect[] {
    if (input.kind === "start") this.#start(now);
    else if (this.#phase === "running") this.#route(input, now);
    for (const node of this.#roster.takeForgotten()) {
      this.#flapDetector.forget(node);
      this.#outbox.reportForgotten(node);
    }
    return this.#outbox.drain();
  }

  /** All other known members, including dead and left ones, sorted by node id. */
  members(): readonly Member[] {
    return this.#roster.all();
  }

  /** The other members that are alive or suspect, sorted by node id. */
  aliveMembers(): readonly Member[] {
    return this.#roster.aliveOrSuspect();
  }

  /** The smoothed round-trip time to each alive or suspect member that has responded to a probe. */
  roundTripsMs(): Map<NodeId, number> {
    const roundTrips = new Map<NodeId, number>();
    for (const { nodeId } of this.#roster.aliveOrSuspect()) {
      const smoothedMs = this.#roster.get(nodeId)?.rtt.smoothedMs;
      if (smoothedMs !== undefined) roundTrips.set(nodeId, smoothedMs);
    }
    return roundTrips;
  }

  /**
   * The members whose datagrams are not reaching this node. They still count as live because of their replication
   * streams or other members' reports.
   */
  unheard(): NodeId[] {
    const isUnheard = (node: NodeId): boolean => (this.#roster.get(node)?.unansweredPings ?? 0) >= UNHEARD_AFTER_PINGS;
    return this.#roster.aliveOrSuspect().flatMap(({ nodeId }) => (isUnheard(nodeId) ? nodeId : []));
  }

  self(): Member {
    return this.#roster.self;
  }

  /** 0 is the best. `localHealthMax` means that this node considers itself the faulty one. */
  get localHealth(): number {
    return this.#health.score;
  }

  #route(input: Exclude<MembershipInput, { kind: "start" }>, now: Now): void {
    switch (input.kind) {
      case "datagram":
        return this.#receiver.onDatagram(input.from, input.bytes, now);
      case "wake":
        this.#stallDetector.onTimer(input.timer, now);
        return this.#onWake(input.timer, now);
      case "heard":
        return this.#receiver.onStreamActivity(input.node, now);
      case "unreachable":
        return this.#onUnreachable(input.node, now);
      case "recheck":
        for (const node of input.nodes) this.#inquiries.check(node, this.#memberStates.accuserOf(node), now);
        return;
      case "call":
        return this.#outbox.send(input.address, [{ kind: "roster-request" }], now);
      case "lag":
        return this.#receiver.setLag(input.lagMs);
      case "leave":
        return this.#leave(now);
      default:
        return unreachable(input);
    }
  }

  #start(now: Now): void {
    assert(this.#phase === "new", "a membership starts once");
    this.#phase = "running";
    for (const member of this.#remembered.filter(isGone)) this.#recall(member, now);
    this.#periodicTasks.start(now); // It contacts only those that are not live members.
    if (!this.#areRememberedCurrent) return;
    for (const member of this.#remembered) if (!isGone(member)) this.#recall({ ...member, state: "alive" }, now);
  }

  #recall(member: Member, now: Now): void {
    const offer = this.#roster.offer({ kind: "rumour", member }, "first-hand", now);
    if (offer.kind === "applied") this.#outbox.reportMemberChange(member, undefined);
  }

  #leave(now: Now): void {
    this.#roster.leave();
    this.#phase = "left";
    const membersToTell = this.#rng.shuffle(this.#roster.aliveOrSuspect()).slice(0, this.#config.leaveFanout);
    for (const { address } of membersToTell) this.#outbox.send(address, [], now); // The header says that we left.
  }

  #onWake(timer: MembershipTimer, now: Now): void {
    switch (timer.kind) {
      case "direct": // A ping has had no ack, so other members are asked to try.
        return this.#probe.askHelpers(timer.seq, now);
      case "relay": // A ping on another member's behalf has timed out.
        return this.#relays.onTimeout(timer.seq, now);
      case "inquiry":
        return this.#inquiries.onWake(timer.node, timer.seq, timer.atMs, now);
      case "suspicion": // A suspect's time to respond is over.
        return this.#memberStates.onSuspicionWake(timer.node, timer.atMs, now);
      case "probe":
      case "gossip":
      case "join":
      case "reconnect":
      case "reap":
        // If a periodic task was rescheduled, only its latest timer runs it.
        if (this.#outbox.takeIfCurrent(timer.kind, timer.atMs)) this.#periodicTasks.run(timer.kind, now);
        return;
      default:
        return unreachable(timer);
    }
  }

  /** Suspects the member immediately, without waiting for a probe. The usual suspicion timeout applies. */
  #onUnreachable(node: NodeId, now: Now): void {
    const entry = this.#roster.get(node);
    if (entry !== undefined) this.#memberStates.accuse(entry.member, now);
  }
}
