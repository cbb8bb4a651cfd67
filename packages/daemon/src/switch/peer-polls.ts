/**
 * Polls the peers during a restore. A peer that takes too long counts as silent, but its request stays open, and the
 * next poll takes that response. A busy peer would otherwise never finish a TLS handshake, and be sent more and more.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterId } from "@patina/base";
import { type PollAnswer, SWITCH_LIMITS } from "@patina/replication";
import type { MemberTls } from "@patina/security";
import { type PolledPeer, pollPeer } from "../io/generation-question.ts";

export class PeerPolls {
  readonly #silentAfterMs: number;
  /** By node id, the requests whose outcome no poll has returned yet. */
  readonly #open = new Map<string, Promise<PollAnswer>>();

  constructor(silentAfterMs: number = SWITCH_LIMITS.pollMs) {
    this.#silentAfterMs = silentAfterMs;
  }

  async poll(peer: PolledPeer, known: ClusterId, tls: MemberTls | undefined): Promise<PollAnswer> {
    const { nodeId } = peer;
    const request = this.#open.get(nodeId) ?? pollPeer(peer, known, tls);
    this.#open.set(nodeId, request);
    const answer = await Promise.race([request, delay(this.#silentAfterMs, undefined, { ref: false })]);
    const forget = (): boolean => this.#open.get(nodeId) === request && this.#open.delete(nodeId);
    // A response that no poll takes in time is outdated.
    if (answer === undefined) void request.then(() => setTimeout(forget, SWITCH_LIMITS.pollMs).unref());
    else forget();
    return answer ?? "silent";
  }
}
