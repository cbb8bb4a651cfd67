/**
 * Detects why this copy may be stale: versions are missing for longer than anti-entropy needs, no stream to any live member
 * exists, or other members reject this agent's start number as too far ahead of the clock.
 */
import type { HeldVersions, Now } from "@patina/base";
import { defaultMembershipConfig } from "@patina/membership";
import { everySeconds, type Stop, systemNow } from "@patina/system";
import { type AgentDriver } from "../agent-driver.js";

/** A dozen rounds of anti-entropy. */
const BEHIND_MAX_MS = 15_000;

/** Streams are redialed within seconds. Without any stream, changes of other members do not arrive. */
const CUT_OFF_MAX_MS = 60_000;

export interface LagOptions {
  readonly store: { readonly held: Pick<HeldVersions, "missingCount"> };
  /** Live members, and those of them with an open stream. */
  readonly peers: () => { readonly up: number; readonly reachable: number };
  /** The number of this start: the time in milliseconds, or one more than the last number if the clock was ahead before. */
  readonly boot: number;
  /** Seeds are configured, so other members should exist. */
  readonly hasSeeds: boolean;
  readonly now: () => Now;
}

export class Lag {
  readonly #options: LagOptions;
  readonly #stopLooking: Stop;
  #behindSinceMs: number | undefined;
  #cutOffSinceMs: number | undefined;
  #gaps = 0;
  #up = 0;

  constructor(options: LagOptions) {
    this.#options = options;
    this.#stopLooking = everySeconds(1, () => this.look());
  }

  /** Empty while the copy is current. */
  reasons(): readonly string[] {
    const { monotonicMs: nowMs } = this.#options.now();
    const [behindMs, cutOffMs] = [nowMs - (this.#behindSinceMs ?? nowMs), nowMs - (this.#cutOffSinceMs ?? nowMs)];
    const behind = `behind for ${Math.round(behindMs / 1000)} s: ${this.#gaps} versions are missing`;
    const cutOff = `cut off for ${Math.round(cutOffMs / 1000)} s: ${this.#up} members are up, and none is connected`;
    return [
      ...(behindMs < BEHIND_MAX_MS ? [] : [behind]),
      ...(cutOffMs < CUT_OFF_MAX_MS ? [] : [cutOff]),
      ...this.#unbelieved(),
    ];
  }

  /** Members ignore datagrams of a start that is numbered ahead of their clocks, so this agent hears from no one. */
  #unbelieved(): string[] {
    const { boot, hasSeeds, now } = this.#options;
    const aheadMs = boot - now().wallMs;
    if (!hasSeeds || this.#up > 0 || aheadMs <= defaultMembershipConfig.bootAheadMs) return [];
    const ahead = `refused by others: its start number is ${Math.round(aheadMs / 1000)} s ahead of the clock`;
    return [
      `${ahead}. Correct the clock. If it was wrong at the start, the agent restarts once a member has confirmed the time`,
    ];
  }

  close(): void {
    this.#stopLooking();
  }

  /** Runs every second. */
  look(): void {
    const { store, peers, now } = this.#options;
    const { monotonicMs } = now();
    this.#gaps = store.held.missingCount;
    this.#behindSinceMs = this.#gaps === 0 ? undefined : (this.#behindSinceMs ?? monotonicMs);
    const { up, reachable } = peers();
    this.#up = up;
    this.#cutOffSinceMs = up === 0 || reachable > 0 ? undefined : (this.#cutOffSinceMs ?? monotonicMs);
  }
}

/** Watches a running agent. */
export function watchLag(
  store: LagOptions["store"],
  driver: Pick<AgentDriver, "members" | "agent">,
  start: Pick<LagOptions, "boot" | "hasSeeds">,
): Lag {
  const peers = (): ReturnType<LagOptions["peers"]> => {
    const up = driver.members().filter(({ state }) => state === "alive").length;
    return { up, reachable: driver.agent.reachable().length };
  };
  return new Lag({ ...start, store, peers, now: systemNow });
}
