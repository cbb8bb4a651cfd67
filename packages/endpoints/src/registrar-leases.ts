/**
 * Times the leases that registrars and schedulers hold at a worker's agent, and spreads their expiries (_lapses_).
 *
 * Renewals stay in memory, and only changes are written, so a healthy registrar causes no writes. A lapse normally
 * replicates as a row. An agent whose disk rejects that row sends its peers a bit mask instead, and they keep the lapse
 * in memory. Throughout, `stored` are the leases that the database has now.
 */
import { isMajority } from "@patina/base";
import {
  isAlreadyStored,
  isSchedulerLease,
  LEASE_TICKS,
  type RegistrarReport,
  type RegistrarState,
  WORKER_SOURCES,
} from "./leases.ts";

const AGENT_START_TICK = 0;

/** A disk failure counts as recent for twice the length of a lease. */
const RECENT_FAILURE_TICKS = 2 * LEASE_TICKS;

/** Stands for the leases of all of a worker's schedulers, which share one bit. No lease has this name. */
const SCHEDULERS = "*";
/** For example, the mask 5 means that `docker` and `consul` have expired. */
const SOURCES_BY_BIT = [...WORKER_SOURCES, SCHEDULERS];
/**
 * How long a reported expiry waits before it counts. Expiries with a common cause all arrive within this time, so the
 * first report of a region-wide failure hides no machines.
 */
export const GATHER_TICKS = 3;

export class RegistrarLeases {
  /** The operating system's boot id, which tells a reboot of the host from a restart of the agent. */
  readonly #bootId: string;
  /** The last renewal of each source since this agent started. */
  readonly #lastRenewals = new Map<string, { readonly report: string; readonly tick: number }>();
  /**
   * The names of the schedulers' leases that were stored at startup. The region may have deleted this host's rows
   * during a long absence, and those deletions arrive after startup. The host then writes its machines back, and needs
   * these names to write their leases back too.
   */
  readonly #schedulersAtStart: Set<string>;
  #tick = AGENT_START_TICK;
  #ticksSinceDiskFailure = Infinity;

  constructor(bootId: string, stored: readonly RegistrarState[] = []) {
    this.#bootId = bootId;
    this.#schedulersAtStart = new Set(stored.map(({ source }) => source).filter(isSchedulerLease));
  }

  renew(source: string, report: RegistrarReport): void {
    this.#lastRenewals.set(source, { report: JSON.stringify(report), tick: this.#tick });
  }

  forget(source: string): void {
    this.#lastRenewals.delete(source);
    this.#schedulersAtStart.delete(source);
  }

  /** The agent calls this every second. */
  tick(isDiskFailing = false): void {
    this.#tick++;
    this.#ticksSinceDiskFailure = isDiskFailing ? 0 : this.#ticksSinceDiskFailure + 1;
  }

  /** Returns the lease states that should be written now. */
  statesToWrite(stored: readonly RegistrarState[]): RegistrarState[] {
    const changed = this.#unwrittenStates(stored);
    return this.mayWriteLapses ? changed : changed.filter(({ isLapsed }) => !isLapsed);
  }

  /**
   * Whether the disk has worked for a whole lease period. A registrar stops renewing while a failing disk rejects its
   * writes, so even a running registrar's lease lapses. After the disk recovers, the registrar gets time to renew.
   */
  get mayWriteLapses(): boolean {
    return this.#ticksSinceDiskFailure > LEASE_TICKS;
  }

  /**
   * Returns the unwritten lapses as a bit mask, `leases`. `isPartial` means that the mask may be incomplete: the agent
   * has just started, and is still waiting for some registrars to reconnect.
   */
  unwrittenLapseMask(stored: readonly RegistrarState[]): { readonly leases: number; readonly isPartial: boolean } {
    const lapses = this.#unwrittenStates(stored).filter(({ isLapsed }) => isLapsed);
    const lapsedSources = lapses.map(({ source }) => source);
    // Only a host whose disk has really failed sets the shared bit. Otherwise, if a scheduler with leases on most hosts
    // crashed, most hosts would send a mask, and their peers would then ignore all masks.
    const hasDiskFailedRecently = this.#ticksSinceDiskFailure <= RECENT_FAILURE_TICKS;
    if (hasDiskFailedRecently && haveAllSchedulersExpired(lapsedSources, stored)) lapsedSources.push(SCHEDULERS);
    const isPartial =
      this.#isWithinLease(AGENT_START_TICK) &&
      stored.some(({ source, isLapsed }) => !isLapsed && !this.#lastRenewals.has(source));
    return { leases: encodeLapses(lapsedSources), isPartial };
  }

  /** The names of the leases that a reboot has expired, until that is written. */
  lostInReboot(stored: readonly RegistrarState[]): string[] {
    return stored
      .filter(({ source, isLapsed, boot }) => !isLapsed && boot !== this.#bootId && !this.#lastRenewals.has(source))
      .map(({ source }) => source);
  }

  /** The names of the schedulers' leases, whether or not they have lapsed or been written. */
  schedulers(stored: readonly RegistrarState[]): string[] {
    return this.#allSources(stored).filter(isSchedulerLease);
  }

  /** Returns the current state of each lease that differs from its stored state. */
  #unwrittenStates(stored: readonly RegistrarState[]): RegistrarState[] {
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

  /** `stored` is the lease as the database has it, possibly from before this agent started. */
  #currentState(source: string, stored: RegistrarState | undefined): RegistrarState {
    const renewal = this.#lastRenewals.get(source);
    const isValid = renewal === undefined ? this.#survivesRestart(stored) : this.#isWithinLease(renewal.tick);
    const isLapsed = !isValid;
    // A lapsed lease keeps its stored boot id, so a reboot alone does not change its state.
    const boot = isLapsed && stored !== undefined ? stored.boot : this.#bootId;
    return { source, isLapsed, boot, report: renewal?.report ?? stored?.report ?? "" };
  }

  /** After a restart of the agent, a registrar has one lease period to reconnect. After a reboot, it has none. */
  #survivesRestart(stored: RegistrarState | undefined): boolean {
    return stored?.isLapsed === false && stored.boot === this.#bootId && this.#isWithinLease(AGENT_START_TICK);
  }

  #isWithinLease(sinceTick: number): boolean {
    return this.#tick - sinceTick <= LEASE_TICKS;
  }
}

/** Whether the last running schedulers have all expired. The shared bit makes every scheduler's machines unhealthy. */
function haveAllSchedulersExpired(expired: readonly string[], stored: readonly RegistrarState[]): boolean {
  const storedAsRunning = stored.filter(({ source, isLapsed }) => !isLapsed && isSchedulerLease(source));
  return storedAsRunning.length > 0 && storedAsRunning.every(({ source }) => expired.includes(source));
}

/** Receives the expiries that hosts could not write to their disks, and decides which of them this agent applies. */
export class UnwrittenLapses {
  /** By node, the tick from which its report counts. */
  #countsFrom = new Map<string, number>();
  #tick = 0;

  /**
   * Returns the expired sources of each node. Call it every second, with the bit mask of each node that reports an
   * expiry, and the running nodes that could report one.
   *
   * If most nodes report an expiry, none counts, because the whole region would lose its healthy machines along with
   * the failed ones. Their disks will not all recover in the same second, so the last few nodes would then look like
   * separate failures. Their reports therefore count only after another lease period (`LEASE_TICKS`).
   */
  tick(reports: ReadonlyMap<string, number>, running: ReadonlySet<string>): Map<string, string[]> {
    const tick = ++this.#tick;
    const runningReporters = [...reports.keys()].filter((node) => running.has(node));
    const isRegionWide = isMajority(runningReporters.length, running.size);

    const countsFrom = new Map<string, number>();
    const expiredByNode = new Map<string, string[]>();
    for (const [node, mask] of reports) {
      const normalStart = this.#countsFrom.get(node) ?? tick + GATHER_TICKS;
      const start = isRegionWide ? tick + LEASE_TICKS : normalStart;
      countsFrom.set(node, start);
      if (start <= tick) expiredByNode.set(node, decodeLapses(mask));
    }
    this.#countsFrom = countsFrom;
    return expiredByNode;
  }
}

/** Whether a source is among its worker's unwritten expiries, by name or as one of `SCHEDULERS`. */
export function isAmongLapses(source: string, unwritten: readonly string[]): boolean {
  return unwritten.includes(source) || (isSchedulerLease(source) && unwritten.includes(SCHEDULERS));
}

/** The names of single schedulers are ignored. Only `SCHEDULERS` sets their bit. */
function encodeLapses(sources: readonly string[]): number {
  return SOURCES_BY_BIT.reduce((mask, source, bit) => (sources.includes(source) ? mask | (1 << bit) : mask), 0);
}

function decodeLapses(mask: number): string[] {
  return SOURCES_BY_BIT.filter((_, bit) => (mask & (1 << bit)) !== 0);
}
