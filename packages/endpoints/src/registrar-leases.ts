/**
 * Tracks the leases of one worker's registrars, the processes that write and health-check its machine rows. If a lease
 * expires ("lapses"), those machines become unhealthy. A lease's name, such as `docker`, is called its source. A user's
 * scheduler holds a lease in the same way, under its own name. The worker's agent calls:
 *
 * 1. `renew` for each renewal, which stays in memory, so that a healthy registrar causes no writes;
 * 2. `tick` every second. A lease expires after more than `LEASE_TICKS` (ten) ticks without a renewal;
 * 3. `due` to get the leases that differ from those in the database (`stored`), and writes them;
 * 4. `unwritten` to get the expiries that its disk has not accepted, and tells the other agents directly.
 */
import { expiryMask } from "./expiry-mask.js";
import { isAlreadyStored, LEASE_TICKS, type RegistrarReport, type RegistrarState } from "./registrar-state.js";
import { isSchedulerLease } from "./scheduler-leases.js";

const NEVER = -Infinity;
const AGENT_START_TICK = 0;

export class RegistrarLeases {
  /** The operating system's boot id, which tells a reboot of the host from a restart of the agent. */
  readonly #boot: string;
  /** The last renewal of each source since this agent started. */
  readonly #lastRenewals = new Map<string, { readonly report: string; readonly tick: number }>();
  /**
   * The names of the schedulers' leases that were on disk at startup. If the region has deleted this host's rows during
   * a long absence, these leases must be written again, together with the machines.
   */
  readonly #schedulersAtStart: Set<string>;
  #tick = AGENT_START_TICK;
  #lastDiskFailureTick = NEVER;

  /** `stored` are the leases that the agent finds on its disk at its start. */
  constructor(boot: string, stored: readonly RegistrarState[] = []) {
    this.#boot = boot;
    this.#schedulersAtStart = new Set(stored.map(({ source }) => source).filter(isSchedulerLease));
  }

  renew(source: string, report: RegistrarReport): void {
    this.#lastRenewals.set(source, { report: JSON.stringify(report), tick: this.#tick });
  }

  forget(source: string): void {
    this.#lastRenewals.delete(source);
    this.#schedulersAtStart.delete(source);
  }

  /** `refusesWrites` says whether the disk is rejecting writes at the moment. */
  tick(refusesWrites = false): void {
    this.#tick++;
    if (refusesWrites) this.#lastDiskFailureTick = this.#tick;
  }

  /** Returns the lease states that differ from `stored` and should be written now. */
  due(stored: readonly RegistrarState[]): RegistrarState[] {
    const changed = this.#changedStates(stored);
    return this.mayWriteLapses ? changed : changed.filter(({ isLapsed }) => !isLapsed);
  }

  /**
   * A registrar stops renewing while its writes are rejected. Once the disk works again, it gets one lease period to
   * renew before an expiry is written.
   */
  get mayWriteLapses(): boolean {
    return this.#ticksSinceDiskFailure > LEASE_TICKS;
  }

  get #ticksSinceDiskFailure(): number {
    return this.#tick - this.#lastDiskFailureTick;
  }

  /**
   * Returns the expiries that are not stored yet, as a bit mask. `isPartial` says that more may follow, because a
   * registrar still has time to reconnect to its restarted agent.
   */
  unwritten(stored: readonly RegistrarState[]): { readonly leases: number; readonly isPartial: boolean } {
    const unstoredExpiries = this.#changedStates(stored).filter(({ isLapsed }) => isLapsed);
    const expired = unstoredExpiries.map(({ source }) => source);
    // Each registrar has a bit. The schedulers share one, which is set only shortly after a disk failure.
    const leases = expiryMask(expired, stored, this.#ticksSinceDiskFailure);
    return { leases, isPartial: this.#isAwaitingReconnection(stored) };
  }

  #isAwaitingReconnection(stored: readonly RegistrarState[]): boolean {
    const hasJustStarted = this.#tick <= LEASE_TICKS;
    return hasJustStarted && stored.some(({ source, isLapsed }) => !isLapsed && !this.#lastRenewals.has(source));
  }

  /** The names of the schedulers' leases, whether or not they have lapsed or been written. */
  schedulers(stored: readonly RegistrarState[]): string[] {
    return this.#allSources(stored).filter(isSchedulerLease);
  }

  #changedStates(stored: readonly RegistrarState[]): RegistrarState[] {
    const storedBySource = new Map(stored.map((state) => [state.source, state]));
    return this.#allSources(stored).flatMap((source) => {
      const previous = storedBySource.get(source);
      const current = this.#currentState(source, previous);
      return isAlreadyStored(current, previous) ? [] : [current];
    });
  }

  #allSources(stored: readonly RegistrarState[]): string[] {
    const storedSources = stored.map(({ source }) => source);
    return [...new Set([...storedSources, ...this.#lastRenewals.keys(), ...this.#schedulersAtStart])];
  }

  #currentState(source: string, stored: RegistrarState | undefined): RegistrarState {
    const renewal = this.#lastRenewals.get(source);
    const isOverdue = this.#tick - (renewal?.tick ?? AGENT_START_TICK) > LEASE_TICKS;
    // A stored lease survives a restart of the agent, so that the registrar has time to reconnect, but not a reboot.
    const isCarriedOver = stored?.isLapsed === false && stored.boot === this.#boot;
    const wasAcquired = renewal !== undefined || isCarriedOver;
    const isLapsed = isOverdue || !wasAcquired;
    // An expired lease keeps its stored boot id, so a reboot alone does not change its state.
    const boot = isLapsed && stored !== undefined ? stored.boot : this.#boot;
    return { source, isLapsed, boot, report: renewal?.report ?? stored?.report ?? "" };
  }
}
