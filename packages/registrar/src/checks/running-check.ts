/**
 * Keeps the status of one health check up to date. For an HTTP, TCP or gRPC check, it probes the service at each
 * interval. For a TTL check, the service sends its own updates, and the check becomes critical if none arrives in time.
 *
 * Two separate rules apply to the first probes:
 *
 * - A check that starts as critical gets _quick tries_ until its first success. A service that needs one second to boot
 *   then gets traffic after one second, even if its interval is ten. These probes count like any other.
 * - After a restart of the registrar, the first few failures may be ignored and retried, so that one failed probe does
 *   not take a healthy service out of traffic.
 */
import type { Check } from "@patina/consul-protocol";
import type { Address } from "@patina/endpoints";
import type { DiscoveredService } from "../listing.ts";
import type { WorkerLocation } from "../worker-address.ts";
import { LongTimer } from "./long-timer.ts";
import { untilProbeMayStart } from "./probe-pace.ts";
import { isProbed, probe, type ProbedCheck } from "./probe.ts";
import { addResult, firstTally, type Result, type Tally } from "./tally.ts";
import { addressLookupFor } from "./check-addresses.ts";

/** The pause between quick tries, of which there are at most `STARTING_TRIES`, and after an ignored failure. */
const STARTING_EVERY_MS = 250;
const STARTING_TRIES = 20;
export const EXPIRED: Result = { status: "critical", output: "TTL expired" };

export interface CheckEvents {
  /** Called when the status changes, and when the first result or the first output arrives. */
  readonly onChanged: () => void;
  /** Called when the check has been critical for its `removeAfterMs`, so that the service should be deregistered. */
  readonly onCriticalTooLong: () => void;
}

export interface CheckTarget extends Pick<DiscoveredService, "run" | "isPublished"> {
  readonly check: Check;
  /** The service's address. An empty host stands for the worker's host, which may change while the check runs. */
  readonly address: Address;
  /** True if neither the check nor its service names a host, so that any of the worker's addresses may be probed. */
  readonly isImplied: boolean;
}

export interface InitialState extends Result {
  /** If true, the first result sets the status, regardless of the check's thresholds. */
  readonly isNextFinal: boolean;
  /** This many initial failures are retried quickly, and do not count. */
  readonly retries: number;
  /** For a TTL check, the time until it expires. */
  readonly leftMs: number;
}

export class RunningCheck {
  readonly check: Check;
  readonly address: Address;
  readonly run: string | undefined;
  readonly #isPublished: boolean;
  readonly #mayProbeAnyAddress: boolean;
  readonly #worker: WorkerLocation;
  readonly #events: CheckEvents;
  readonly #stopped = new AbortController();
  /** The status and output, with the count of consecutive successes or failures that the thresholds apply to. */
  #tally: Tally;
  #hasResult: boolean;
  /** The timer for the next probe, or for the expiry of a TTL check. */
  #nextTimer: LongTimer | undefined;
  /** Runs while the check is critical, and calls `onCriticalTooLong` after `removeAfterMs`. */
  #deregisterTimer: LongTimer | undefined;

  constructor(
    { check, address, isImplied, run, isPublished = false }: CheckTarget,
    worker: WorkerLocation,
    initial: InitialState,
    events: CheckEvents,
  ) {
    this.check = check;
    this.address = address;
    this.run = run;
    this.#isPublished = isPublished;
    this.#mayProbeAnyAddress = isImplied;
    this.#worker = worker;
    this.#events = events;
    this.#tally = firstTally(check, initial, initial.isNextFinal);
    this.#hasResult = !isProbed(check);
    this.#startOrCancelDeregisterTimer();
    const isCritical = initial.status === "critical";
    if (isProbed(check)) {
      const quickTries = isCritical ? STARTING_TRIES : 0;
      void this.#probe(check, quickTries, initial.retries);
    } else if (!isCritical) {
      this.#scheduleNext(() => this.report(EXPIRED), initial.leftMs);
    }
  }

  get result(): Result {
    return { status: this.#tally.status, output: this.#tally.output };
  }

  /** False until a probe has counted. Always true for a TTL check, which has no probes. */
  get hasResult(): boolean {
    return this.#hasResult;
  }

  /** Applies a service's update, or the expiry, to a TTL check. The TTL restarts unless the result is critical. */
  report(result: Result): void {
    this.#nextTimer?.cancel();
    if (result.status !== "critical") this.#scheduleNext(() => this.report(EXPIRED), this.check.intervalMs);
    this.#update({ ...this.#tally, ...result });
  }

  stop(): void {
    this.#stopped.abort();
    this.#nextTimer?.cancel();
    this.#deregisterTimer?.cancel();
  }

  #update(tally: Tally): void {
    const isFirstResult = !this.#hasResult;
    const isNewStatus = tally.status !== this.#tally.status;
    // The first output counts as a change, because it explains the status. Later outputs may differ on every probe.
    const isFirstOutput = this.#tally.output === "" && tally.output !== "";
    this.#tally = tally;
    this.#hasResult = true;
    this.#startOrCancelDeregisterTimer();
    if (isFirstResult || isNewStatus || isFirstOutput) this.#events.onChanged();
  }

  #startOrCancelDeregisterTimer(): void {
    const { removeAfterMs } = this.check;
    if (this.#tally.status !== "critical") {
      this.#deregisterTimer?.cancel();
      this.#deregisterTimer = undefined;
    } else if (removeAfterMs !== undefined && this.#deregisterTimer === undefined) {
      this.#deregisterTimer = new LongTimer(this.#events.onCriticalTooLong, removeAfterMs);
    }
  }

  /** Probes once, and schedules the next probe. */
  async #probe(check: ProbedCheck, quickTries: number, failuresToIgnore = 0): Promise<void> {
    await untilProbeMayStart();
    const { aborted: wasStoppedMeanwhile } = this.#stopped.signal;
    if (wasStoppedMeanwhile) return;
    const serviceAddress = {
      ...this.address,
      host: this.address.host || this.#worker.host,
      isPublished: this.#isPublished,
    };
    const result = await probe(
      check,
      serviceAddress,
      addressLookupFor(this.#worker, this.#mayProbeAnyAddress),
      this.#stopped.signal,
    );
    if (this.#stopped.signal.aborted) return;
    const hasFailed = result.status === "critical";
    if (hasFailed && failuresToIgnore > 0)
      return this.#scheduleNext(() => void this.#probe(check, quickTries, failuresToIgnore - 1), STARTING_EVERY_MS);

    const quickTriesLeft = hasFailed ? quickTries - 1 : 0;
    const { intervalMs } = this.check;
    const pauseMs = quickTriesLeft > 0 ? Math.min(intervalMs, STARTING_EVERY_MS) : intervalMs;
    this.#scheduleNext(() => void this.#probe(check, quickTriesLeft), pauseMs);
    this.#update(addResult(this.check, this.#tally, result));
  }

  #scheduleNext(work: () => void, afterMs: number): void {
    this.#nextTimer?.cancel();
    this.#nextTimer = new LongTimer(work, afterMs);
  }
}
