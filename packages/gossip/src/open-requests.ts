/**
 * Remembers which versions (the numbered transactions of a writer, or origin) this member has requested from which
 * peer, so that `AntiEntropy` does not fetch them twice. For example, after peer A was asked for versions 5 to 9, a
 * request to peer B leaves them out, until A finishes its response, disconnects or times out.
 */
import { type NodeId, type Now, type OriginId, Ranges } from "@patina/base";
import type { GossipConfig } from "./config.ts";
import type { OriginRanges } from "./frame.ts";

/** The part of a request that concerns one origin. */
interface OpenRequest {
  readonly peer: NodeId;
  /** The request's sequence number. It is not sent, so a response does not say which request it answers. */
  readonly request: number;
  readonly versions: Ranges;
  /** After this time, other peers may be asked for the same versions. */
  readonly askOthersAtMs: number;
  /**
   * After this time, the same peer may be asked again. It can be later than `askOthersAtMs`, as the peer may have a
   * long queue.
   */
  readonly askAgainAtMs: number;
}

export class OpenRequests {
  readonly #config: GossipConfig;
  readonly #byOrigin = new Map<OriginId, OpenRequest[]>();
  #requestCount = 0;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  /** Records the versions requested from a peer, so that no other peer is asked for them at the same time. */
  add(peer: NodeId, wants: readonly OriginRanges[], now: Now, timeoutMs: number): void {
    const askOthersAtMs = now.monotonicMs + timeoutMs;
    const askAgainAtMs = Math.max(askOthersAtMs, now.monotonicMs + this.#config.wantTimeoutMs);
    const request = ++this.#requestCount;
    for (const { origin, versions } of wants) {
      const requests = this.#byOrigin.get(origin) ?? [];
      this.#byOrigin.set(origin, [
        ...requests.filter((it) => it.askAgainAtMs > now.monotonicMs),
        { peer, request, versions, askOthersAtMs, askAgainAtMs },
      ]);
    }
  }

  /**
   * Closes the oldest request to a peer that has finished a response, so that versions it did not send can be requested
   * again. Later requests stay open. If each response closed them all, they would be sent again after every response,
   * in an endless loop.
   *
   * The oldest request is only a guess, because a peer that is still drafting a long response answers a second request
   * at once. The first request then closes early, and its versions may be fetched twice.
   */
  closeOldest(peer: NodeId): void {
    let oldest = Infinity;
    for (const requests of this.#byOrigin.values())
      for (const it of requests) if (it.peer === peer && it.request < oldest) oldest = it.request;
    this.#closeRequests(peer, oldest);
  }

  closeAll(peer: NodeId): void {
    this.#closeRequests(peer, this.#requestCount);
  }

  /** Closes the peer's requests whose sequence number is at most `upTo`. */
  #closeRequests(peer: NodeId, upTo: number): void {
    for (const [origin, requests] of this.#byOrigin) {
      if (!requests.some((it) => it.peer === peer)) continue;
      const rest = requests.filter((it) => it.peer !== peer || it.request > upTo);
      if (rest.length === 0) this.#byOrigin.delete(origin);
      else this.#byOrigin.set(origin, rest);
    }
  }

  /**
   * Returns the origin's versions that have been requested, and should not be requested again yet. `peerToAsk` is the
   * peer that the caller is about to ask. Earlier requests to that peer count until their later deadline.
   */
  expectedVersions(origin: OriginId, now: Now, peerToAsk?: NodeId): Ranges {
    let ranges = Ranges.empty;
    for (const { peer, versions, askOthersAtMs, askAgainAtMs } of this.#byOrigin.get(origin) ?? []) {
      const expiresAtMs = peer === peerToAsk ? askAgainAtMs : askOthersAtMs;
      if (expiresAtMs > now.monotonicMs) ranges = ranges.union(versions);
    }
    return ranges;
  }
}
