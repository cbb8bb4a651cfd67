/**
 * Detects another running agent that advertises this agent's gossip address, as happens when a configuration file is
 * copied to several hosts. Members then reach only one of the two agents, and keep declaring the other dead. The result
 * is reported as the finding `shared-address`.
 */
import { isUpFor } from "@patina/base";
import type { Member } from "@patina/membership";

/** What this agent has observed about one other member that advertises the same address. */
interface Observation {
  /**
   * The member's incarnation and start number (`boot`) when it was first seen. Only a running agent raises them: the
   * incarnation to refute a claim that it is dead, and the start number when it restarts.
   */
  readonly incarnation: number;
  readonly boot: number;
  /** Since when the member has been "present", which means `alive` or `suspect`, without interruption. */
  presentSinceMs: number | undefined;
  lastPresentMs: number;
  /** Set permanently once the member has proved to be a running agent, and not just an old entry. */
  isRunning: boolean;
}

/**
 * A member that stays present for this long must be running. A stopped member is declared dead sooner, even in a large
 * cluster in which nobody confirms the suspicion.
 */
const PRESENT_FOR_MS = 180_000;
/** A running member is still reported for this long after it was declared dead, because it may refute that again. */
const GONE_AFTER_MS = 60_000;

export class SharedAddress {
  readonly #observations = new Map<string, Observation>();

  /**
   * Returns the running members that advertise the address `self`. An equal address is not enough: an agent that was
   * replaced on the same host leaves an old entry behind, which is soon declared dead permanently. A running agent
   * refutes that, or sends enough signs of life to remain merely suspected.
   */
  check(self: string, members: readonly Member[], nowMs: number): readonly Member[] {
    const membersAtAddress = members.filter(({ address }) => address === self);
    for (const id of this.#observations.keys())
      if (!membersAtAddress.some(({ nodeId }) => nodeId === id)) this.#observations.delete(id);
    return membersAtAddress.filter((member) => this.#isShared(member, nowMs));
  }

  /** Updates the member's observation, and returns whether it is a running agent that was present recently. */
  #isShared({ nodeId, incarnation, boot, state }: Member, nowMs: number): boolean {
    const observation = this.#observations.get(nodeId) ?? {
      incarnation,
      boot,
      presentSinceMs: undefined,
      lastPresentMs: nowMs,
      isRunning: false,
    };
    this.#observations.set(nodeId, observation);
    const isPresent = isUpFor("presence", state);
    observation.presentSinceMs = isPresent ? (observation.presentSinceMs ?? nowMs) : undefined;
    if (isPresent) observation.lastPresentMs = nowMs;
    const hasRefutedOrRestarted = incarnation > observation.incarnation || boot > observation.boot;
    if (hasRefutedOrRestarted || nowMs - (observation.presentSinceMs ?? nowMs) > PRESENT_FOR_MS)
      observation.isRunning = true;
    return observation.isRunning && nowMs - observation.lastPresentMs < GONE_AFTER_MS;
  }
}
