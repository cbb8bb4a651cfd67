/**
 * Runs a link's regular pings. Each response confirms that the link's cached apps (its mirror) are current, and a
 * missing response reveals a failed agent. A link is idle while it has neither subscriptions nor requests. An idle link
 * pings less often, or disconnects until `wake` is called.
 */
import type { Cancel } from "../clock.js";
import type { Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import type { Peers } from "./peers.js";
import type { Rounds } from "./rounds.js";

interface PingedLink<Part> extends Pick<LinkOptions<Part>, "clock" | "config"> {
  readonly mirror: Mirror<Part>;
  readonly peers: Peers<Part>;
  readonly rounds: Rounds<Part>;
  readonly beforePing: (nowMs: number) => void;
  readonly disconnect: () => void;
}

export class Pinger<Part> {
  readonly #link: PingedLink<Part>;
  #cancelPing: Cancel | undefined;
  #isIdle = true;
  #isClosed = false;
  /** When `#lookForBetterAgent` last pinged another agent, to compare it with the current one. */
  #comparedMs = -Infinity;

  constructor(link: PingedLink<Part>) {
    this.#link = link;
  }

  wake(): void {
    if (!this.#isIdle) return;
    this.#isIdle = false;
    this.pingSoon();
  }

  /** Brings the next ping forward to the next tick. */
  pingSoon(): void {
    this.#pingAfter(0);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPing?.();
  }

  #pingAfter(ms: number): void {
    this.#cancelPing?.();
    this.#cancelPing = this.#isClosed ? undefined : this.#link.clock.after(ms, () => this.#ping());
  }

  #ping(): void {
    const { clock, config, mirror, rounds, beforePing, disconnect } = this.#link;
    const nowMs = clock.monotonicMs();
    beforePing(nowMs);
    this.#isIdle = !mirror.isInUse && rounds.isEmpty;
    const pauseMs = this.#isIdle ? config.idlePingEveryMs : config.pingEveryMs;
    // Without an interval for idle pings, an idle link closes until it is needed again.
    if (pauseMs === undefined) return disconnect();
    this.#pingAfter(pauseMs);
    // After a switch of agents, `recent` asks which apps have changed lately, so that these can be requested first.
    rounds.ping(mirror.hasAppsLeftToRequest ? { recent: true } : {});
    this.#lookForBetterAgent(nowMs);
  }

  /**
   * Periodically pings another agent while the one that sends the apps (the primary) is isolated or stale. Such a
   * primary still responds in time, so normal requests would never find a better agent.
   */
  #lookForBetterAgent(nowMs: number): void {
    const { config, peers, rounds } = this.#link;
    const { primary } = peers;
    if (primary === undefined) return;
    // `flawedSinceMs` is when the primary's problems began. For a healthy primary it is Infinity, so no ping is due.
    const isDue = nowMs - Math.max(primary.flawedSinceMs, this.#comparedMs) >= config.compareEveryMs;
    if (!isDue || peers.candidates().length < 2) return;
    this.#comparedMs = nowMs;
    rounds.pingOtherThan(primary);
  }
}
