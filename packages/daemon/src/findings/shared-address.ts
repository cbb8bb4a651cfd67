/**
 * Finds another running agent that advertises this agent's address, as happens when a configuration file is copied to several hosts.
 * Members then reach only one of the two, and keep declaring the other one dead.
 */
import type { Member } from "@patina/membership";

interface Sharing {
  /** From its first record here. */
  readonly incarnation: number;
  readonly boot: number;
  /** Since when it is not declared dead. */
  presentSinceMs: number | undefined;
  lastPresentMs: number;
  isRunning: boolean;
}

/** A member that does not run is declared dead before, even in a large cluster without confirmations. */
const PRESENT_FOR_MS = 180_000;
/** Until then, a member that is declared dead may just have been refuted once more. */
const GONE_AFTER_MS = 60_000;

export class SharedAddress {
  readonly #sharing = new Map<string, Sharing>();

  /**
   * The members that share this address. An agent that was replaced on the same host leaves an old record behind, which is soon declared
   * dead for good. A running agent refutes that, or sends enough signs of life to stay suspected.
   */
  look(self: string, members: readonly Member[], nowMs: number): readonly Member[] {
    const same = members.filter(({ address }) => address === self);
    for (const id of this.#sharing.keys()) if (!same.some(({ nodeId }) => nodeId === id)) this.#sharing.delete(id);
    return same.filter((member) => this.#isShared(member, nowMs));
  }

  #isShared({ nodeId, incarnation, boot, state }: Member, nowMs: number): boolean {
    const known = this.#sharing.get(nodeId) ?? {
      incarnation,
      boot,
      presentSinceMs: undefined,
      lastPresentMs: nowMs,
      isRunning: false,
    };
    this.#sharing.set(nodeId, known);
    const isPresent = state === "alive" || state === "suspect";
    known.presentSinceMs = isPresent ? (known.presentSinceMs ?? nowMs) : undefined;
    if (isPresent) known.lastPresentMs = nowMs;
    const isRefuting = incarnation > known.incarnation || boot > known.boot;
    if (isRefuting || nowMs - (known.presentSinceMs ?? nowMs) > PRESENT_FOR_MS) known.isRunning = true;
    return known.isRunning && nowMs - known.lastPresentMs < GONE_AFTER_MS;
  }
}
