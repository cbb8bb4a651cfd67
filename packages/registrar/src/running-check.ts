/** Repeats one health check. Three failures in a row take a service down, and one success brings it up. */
import type { Check, CheckStatus } from "@patina/consul-protocol";
import type { Address } from "@patina/endpoints";
import { probe } from "./probe.js";

const FAILURES_MAX = 3;
/** A service that has just been started is asked this often at first, so that it need not wait a whole interval for traffic. */
const STARTING_EVERY_MS = 250;
const STARTING_TRIES = 20;

export interface CheckEvents {
  readonly onChanged: () => void;
  /** The check has failed for as long as its `removeAfterMs`. */
  readonly onGivenUp: () => void;
}

export class RunningCheck {
  readonly check: Check;
  readonly #events: CheckEvents;
  #status: CheckStatus;
  #next: NodeJS.Timeout | undefined;
  #givingUp: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(check: Check, address: Address, first: CheckStatus, events: CheckEvents) {
    this.check = check;
    this.#events = events;
    this.#status = first;
    this.report(first);
    if (check.kind !== "ttl") void this.#probe(address, 0, first === "critical");
  }

  get status(): CheckStatus {
    return this.#status;
  }

  report(status: CheckStatus): void {
    const { kind, intervalMs, removeAfterMs } = this.check;
    if (status !== "critical") {
      clearTimeout(this.#givingUp);
      this.#givingUp = undefined;
      if (kind === "ttl") this.#later(() => this.report("critical"), intervalMs);
    } else if (removeAfterMs !== undefined) this.#givingUp ??= setTimeout(this.#events.onGivenUp, removeAfterMs);
    if (status === this.#status) return;
    this.#status = status;
    this.#events.onChanged();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#next);
    clearTimeout(this.#givingUp);
  }

  async #probe(address: Address, failuresBefore: number, wasStarting: boolean): Promise<void> {
    const status = await probe(this.check, address);
    if (this.#isStopped) return;
    const failures = status === "critical" ? failuresBefore + 1 : 0;
    if (failures === 0 || failures >= FAILURES_MAX) this.report(status);
    const isStarting = wasStarting && failures > 0 && failures < STARTING_TRIES;
    this.#later(
      () => void this.#probe(address, failures, isStarting),
      Math.min(this.check.intervalMs, isStarting ? STARTING_EVERY_MS : Infinity),
    );
  }

  #later(work: () => void, afterMs: number): void {
    clearTimeout(this.#next);
    this.#next = setTimeout(work, afterMs);
  }
}
