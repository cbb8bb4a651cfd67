/**
 * Runs a whole node on one thread, for simulations and tests. It puts the failure detector (`Membership`) and the
 * replication logic (`Agent`) behind one `handle` method, and passes messages between them immediately. In production,
 * membership has its own thread, and exchanges the same messages with the agent.
 */
import type { NodeId, Now } from "@patina/base";
import type { ProcessStart } from "@patina/gossip";
import {
  type Member,
  Membership,
  type MembershipEffect,
  type MembershipOptions,
  type MembershipTimer,
} from "@patina/membership";
import { Agent } from "./agent.ts";
import type { AgentConfig } from "./config.ts";
import type { DatabasePort } from "./ports.ts";
import type { AgentTimer, Effect, Input, MemberInput } from "./protocol.ts";

export interface SingleThreadOptions extends Omit<MembershipOptions, "config"> {
  readonly database: DatabasePort;
  readonly config: AgentConfig;
}

export type NodeTimer = AgentTimer | { readonly kind: "membership"; readonly timer: MembershipTimer };

export type NodeInput =
  | Exclude<Input, { kind: "wake" } | MemberInput>
  | { readonly kind: "wake"; readonly timer: NodeTimer }
  | { readonly kind: "datagram"; readonly from: string; readonly bytes: Uint8Array }
  /** How long the agent's own work has been waiting to run. */
  | { readonly kind: "lag"; readonly lagMs: number }
  | { readonly kind: "recheck"; readonly nodes: readonly NodeId[] }
  | { readonly kind: "leave" };

export type NodeEffect =
  | Exclude<Effect, { kind: "wake" | "heard" | "unreachable" }>
  | { readonly kind: "wake"; readonly afterMs: number; readonly timer: NodeTimer }
  | { readonly kind: "datagram"; readonly to: string; readonly bytes: Uint8Array };

export class SingleThread {
  readonly #membership: Membership;
  readonly #agent: Agent;

  constructor(options: SingleThreadOptions) {
    const { cluster, self, seeds, remembered = [], database, config, rng } = options;
    this.#membership = new Membership({ cluster, self, seeds, remembered, config: config.membership, rng: rng.fork() });
    this.#agent = new Agent({ cluster, self, seeds, remembered, database, config, rng: rng.fork() });
  }

  members(): readonly Member[] {
    return this.#membership.members();
  }

  self(): Member {
    return this.#membership.self();
  }

  reachable(): readonly NodeId[] {
    return this.#agent.reachable();
  }

  get hasSynced(): boolean {
    return this.#agent.hasSynced;
  }

  hasCaughtUpWith(node: NodeId, untilMs?: number): boolean {
    return this.#agent.hasCaughtUpWith(node, untilMs);
  }

  reportFitnessToPublish(isFit: () => boolean): void {
    this.#agent.reportFitnessToPublish(isFit);
  }

  get lapses(): Agent["lapses"] {
    return this.#agent.lapses;
  }

  get freshness(): Agent["freshness"] {
    return this.#agent.freshness;
  }

  get isJoining(): boolean {
    return this.#agent.isJoining;
  }

  get isContested(): boolean {
    return this.#agent.isContested;
  }

  get supersededBy(): ProcessStart | undefined {
    return this.#agent.supersededBy;
  }

  get parkedBytes(): number {
    return this.#agent.parkedBytes;
  }

  get localHealth(): number {
    return this.#membership.localHealth;
  }

  handle(input: NodeInput, now: Now): NodeEffect[] {
    switch (input.kind) {
      case "start":
        return [
          ...this.#routeMembershipEffects(this.#membership.handle(input, now), now),
          ...this.#routeAgentEffects(this.#agent.handle(input, now), now),
        ];
      case "datagram":
      case "lag":
      case "recheck":
      case "leave":
        return this.#routeMembershipEffects(this.#membership.handle(input, now), now);
      case "wake": {
        const { timer } = input;
        if (timer.kind !== "membership")
          return this.#routeAgentEffects(this.#agent.handle({ kind: "wake", timer }, now), now);
        return this.#routeMembershipEffects(this.#membership.handle({ kind: "wake", timer: timer.timer }, now), now);
      }
      default:
        return this.#routeAgentEffects(this.#agent.handle(input, now), now);
    }
  }

  /** Delivers the effects that are meant for the agent, and returns the rest. */
  #routeMembershipEffects(effects: readonly MembershipEffect[], now: Now): NodeEffect[] {
    return effects.flatMap((effect): NodeEffect[] => {
      switch (effect.kind) {
        case "datagram":
          return [effect];
        case "wake":
          return [{ ...effect, timer: { kind: "membership", timer: effect.timer } }];
        // These two need no handling by the agent, and are only reported to the caller.
        case "refused":
        case "outlived":
          return [{ kind: "event", event: effect }];
        default:
          return this.#routeAgentEffects(this.#agent.handle(effect, now), now);
      }
    });
  }

  /** Delivers the effects that are meant for membership, and returns the rest. */
  #routeAgentEffects(effects: readonly Effect[], now: Now): NodeEffect[] {
    return effects.flatMap((effect): NodeEffect[] => {
      if (effect.kind !== "heard" && effect.kind !== "unreachable") return [effect];
      return this.#routeMembershipEffects(this.#membership.handle(effect, now), now);
    });
  }
}
