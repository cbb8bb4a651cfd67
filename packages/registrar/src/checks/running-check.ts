/** Repeats one health check, or waits for the reports of a TTL check. */
import type { Check } from "@patina/consul-protocol";
import type { Address } from "@patina/endpoints";
import type { WorkerPlace } from "../worker-address.js";
import { LongTimer } from "./long-timer.js";
import { probe } from "./probe.js";
import { counted, firstTally, type Result, type Tally } from "./tally.js";
import { waysAt } from "./ways.js";

/** A service that has just been started is asked this often at first, so that it need not wait a whole interval for traffic. */
const STARTING_EVERY_MS = 250;
const STARTING_TRIES = 20;
export const EXPIRED: Result = { status: "critical", output: "TTL expired" };

export interface CheckEvents {
  /** The status has changed, or the first result has come. */
  readonly onChanged: () => void;
  /** The check has failed for as long as its `removeAfterMs`. */
  readonly onGivenUp: () => void;
}

export interface Subject {
  readonly check: Check;
  /** Of its service. An empty host is the worker's, which may change while the check runs. */
  readonly address: Address;
  /** Neither the check nor its service names a host. */
  readonly isImplied: boolean;
}

export interface Beginning extends Result {
  /** The first result alone sets the status. */
  readonly isNextFinal: boolean;
  /** So many failures at the very beginning are tried again at once, and do not count. */
  readonly retries: number;
  /** What is left of a TTL. */
  readonly leftMs: number;
}

export class RunningCheck {
  readonly check: Check;
  readonly address: Address;
  readonly #isImplied: boolean;
  readonly #worker: WorkerPlace;
  readonly #events: CheckEvents;
  readonly #stopped = new AbortController();
  #tally: Tally;
  #hasResult: boolean;
  #next: LongTimer | undefined;
  #givingUp: LongTimer | undefined;

  constructor({ check, address, isImplied }: Subject, worker: WorkerPlace, beginning: Beginning, events: CheckEvents) {
    this.check = check;
    this.address = address;
    this.#isImplied = isImplied;
    this.#worker = worker;
    this.#events = events;
    this.#tally = firstTally(check, beginning, beginning.isNextFinal);
    this.#hasResult = check.kind === "ttl";
    this.#take(this.#tally, this.#hasResult);
    if (check.kind !== "ttl") void this.#probe(beginning.status === "critical" ? STARTING_TRIES : 0, beginning.retries);
    else if (beginning.status !== "critical") this.#later(() => this.report(EXPIRED), beginning.leftMs);
  }

  get result(): Result {
    return { status: this.#tally.status, output: this.#tally.output };
  }

  /** False until the first probe has ended. */
  get hasResult(): boolean {
    return this.#hasResult;
  }

  /** For a TTL check. */
  report(result: Result): void {
    this.#next?.cancel();
    if (result.status !== "critical") this.#later(() => this.report(EXPIRED), this.check.intervalMs);
    this.#take({ ...this.#tally, ...result }, true);
  }

  stop(): void {
    this.#stopped.abort();
    this.#next?.cancel();
    this.#givingUp?.cancel();
  }

  #take(tally: Tally, hasResult: boolean): void {
    const { status, output } = this.#tally;
    const isChanged =
      tally.status !== status || hasResult !== this.#hasResult || (output === "" && tally.output !== "");
    [this.#tally, this.#hasResult] = [tally, hasResult];
    if (tally.status !== "critical") {
      this.#givingUp?.cancel();
      this.#givingUp = undefined;
    } else if (this.check.removeAfterMs !== undefined)
      this.#givingUp ??= new LongTimer(this.#events.onGivenUp, this.check.removeAfterMs);
    if (isChanged) this.#events.onChanged();
  }

  async #probe(quickTries: number, retries = 0): Promise<void> {
    const own = { ...this.address, host: this.address.host || this.#worker.host };
    const result = await probe(this.check, own, waysAt(this.#worker, this.#isImplied), this.#stopped.signal);
    if (this.#stopped.signal.aborted) return;
    if (result.status === "critical" && retries > 0)
      return this.#later(() => void this.#probe(quickTries, retries - 1), STARTING_EVERY_MS);
    const left = result.status === "critical" ? quickTries - 1 : 0;
    this.#later(() => void this.#probe(left), Math.min(this.check.intervalMs, left > 0 ? STARTING_EVERY_MS : Infinity));
    this.#take(counted(this.check, this.#tally, result), true);
  }

  #later(work: () => void, afterMs: number): void {
    this.#next?.cancel();
    this.#next = new LongTimer(work, afterMs);
  }
}
