/**
 * Keeps this node from blaming other members when it is slow itself. `Membership` passes in every timer before handling
 * it, and the timer's delay reveals two problems:
 *
 * - Overload: timers are a little late all the time. The node then slows its periodic work down.
 * - A stall: one timer is very late. For example, a process that was frozen for 10 s has read no datagrams in that
 *   time, so every member that it had pinged would seem to be dead.
 */
import type { Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { MembershipTimer } from "./effects.ts";
import type { LocalHealth } from "./health.ts";
import type { Inquiries } from "./inquiries.ts";
import type { MemberStateMachine } from "./member-state.ts";
import type { Outbox } from "./outbox.ts";
import type { Probe } from "./probe.ts";
import type { Relays } from "./relay.ts";
import type { Roster } from "./roster.ts";

interface Components {
  readonly config: MembershipConfig;
  readonly roster: Roster;
  readonly outbox: Outbox;
  readonly health: LocalHealth;
  readonly memberStates: MemberStateMachine;
  readonly probe: Probe;
  readonly relays: Relays;
  readonly inquiries: Inquiries;
}

export class StallDetector {
  readonly #components: Components;
  /** When the last stall was handled. All timers that were due by then are late because of that same stall. */
  #stallHandledMs = -Infinity;

  constructor(components: Components) {
    this.#components = components;
  }

  onTimer(timer: MembershipTimer, now: Now): void {
    const { config } = this.#components;
    const lateMs = now.monotonicMs - timer.atMs;
    // The reconnect timer has a fixed interval, so its delays give a regular sample of this host's load.
    if (timer.kind === "reconnect") this.#sampleLoad(lateMs);
    if (lateMs <= config.lateTickMs || timer.atMs <= this.#stallHandledMs) return;
    this.#stallHandledMs = now.monotonicMs;
    this.#recoverFromStall(lateMs);
  }

  /** Updates the factor by which periodic work is slowed down, and reports it if it has changed. */
  #sampleLoad(lateMs: number): void {
    const { roster, outbox, health } = this.#components;
    const previousSlowdown = health.slowdown;
    health.noteDelay(lateMs, roster.clusterSize);
    if (health.slowdown !== previousSlowdown) outbox.reportSlowdown(health.slowdown);
  }

  #recoverFromStall(stallMs: number): void {
    const { config, health, memberStates, probe, relays, inquiries } = this.#components;
    // Acks may simply be unread, both for this node's probes and for those that it runs for other members (relays).
    probe.cancel();
    relays.cancel();
    inquiries.cancel();
    // So may the responses of suspects. The extra interval gives this node time to read the waiting datagrams.
    memberStates.extendSuspicions(stallMs + config.probeIntervalMs);
    health.worsen();
  }
}
