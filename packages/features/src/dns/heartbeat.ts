/**
 * Decides when the main thread tells the DNS thread that its cache may be served. That is normally every second. After
 * a stall, however, the replica is stale until its peers' writes have arrived. A DNS reply cannot say so, and would be
 * cached, so the DNS stays silent a little longer.
 */
import { everySeconds, type Stop } from "@patina/system";
import { STALLED_AFTER_MS } from "./protocol.js";

/** The longest wait for the peers' writes after a stall. An agent that cannot catch up must still answer. */
const CATCH_UP_MS_MAX = 3000;
const CHECK_EVERY_MS = 20;

export interface HeartbeatOptions {
  readonly nowMs: () => number;
  /** Whether the replica is not current, and a running peer may supply what it lacks. */
  readonly isCatchingUp?: () => boolean;
}

export class Heartbeat {
  readonly #options: HeartbeatOptions;
  readonly #send: () => void;
  readonly #stopTicking: Stop = everySeconds(1, () => this.beatSoon());
  #lastRunMs: number;
  #stallEndedMs = -Infinity;
  #nextCheck: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: HeartbeatOptions, send: () => void) {
    this.#options = options;
    this.#send = send;
    this.#lastRunMs = options.nowMs();
  }

  /** Some updates come from timers that became overdue during a stall, and `setImmediate` lets those run first. */
  beatSoon(): void {
    setImmediate(() => this.#beatOrWait());
  }

  close(): void {
    this.#isClosed = true;
    this.#stopTicking();
    clearTimeout(this.#nextCheck);
  }

  #beatOrWait(): void {
    if (this.#isClosed) return;
    clearTimeout(this.#nextCheck);
    const nowMs = this.#options.nowMs();
    if (nowMs - this.#lastRunMs >= STALLED_AFTER_MS) this.#stallEndedMs = nowMs;
    this.#lastRunMs = nowMs;
    const mayWait = nowMs - this.#stallEndedMs < CATCH_UP_MS_MAX;
    if (mayWait && this.#options.isCatchingUp?.() === true)
      this.#nextCheck = setTimeout(() => this.beatSoon(), CHECK_EVERY_MS);
    else this.#send();
  }
}
