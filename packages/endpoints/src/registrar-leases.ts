/**
 * Tracks the leases of one worker's registrars, the processes that write and health-check its machine rows. A registrar
 * keeps renewing its lease in its own agent's memory, and its machines become unhealthy if the lease expires
 * ("lapses"). Only changes are written to the database, so a healthy registrar causes no writes. If the disk rejects
 * the write of an expiry, the agent tells the other agents directly, and they keep the expiry in memory.
 *
 * A user's scheduler holds a lease in the same way, under its own name.
 */
import { isSchedulerLease, WORKER_SOURCES } from "./scheduler-leases.js";

export interface RegistrarReport {
  /** Why each failing machine was stopped, by row id. */
  readonly failing: Readonly<Record<string, string>>;
  readonly problems: readonly string[];
  /**
   * When an agent found that a Kubernetes registrar had stopped renewing, in Unix ms. Agents of 0.2.0 ignore this
   * field, so they also keep listing the pods.
   */
  readonly silentSinceMs?: number;
}

export function reportIn(text: string): RegistrarReport {
  return { failing: {}, problems: [], ...(JSON.parse(text || "{}") as Partial<RegistrarReport>) };
}

/** A registrar's lease, as it is replicated within the region. */
export interface RegistrarState {
  readonly source: string;
  readonly isLapsed: boolean;
  /** The boot id of the worker's operating system, or empty if the system has none. */
  readonly boot: string;
  /** A `RegistrarReport` as JSON. */
  readonly report: string;
}

/**
 * The length of a lease. It counts the agent's one-second ticks rather than clock time, so that an agent that was
 * paused does not expire a lease whose renewals it has not read yet.
 */
export const LEASE_TICKS = 10;

/** Stands for the leases of all of a worker's schedulers, which share one bit. No lease has this name. */
const SCHEDULERS = "*";
/**
 * The source for each bit of the mask in which agents report unwritten expiries. Agents of 0.4.0 ignore the last bit.
 */
const SOURCES_BY_BIT = [...WORKER_SOURCES, SCHEDULERS];

/** Whether a source is among the lapses that `UnwrittenLapses` has returned for its worker. */
export function isAmongLapses(source: string, unwritten: readonly string[]): boolean {
  return unwritten.includes(isSchedulerLease(source) ? SCHEDULERS : source);
}

/**
 * How long a reported expiry waits before it counts. Expiries with a common cause all arrive within this time, so the
 * first report of a region-wide failure hides no machines.
 */
export const GATHER_TICKS = 3;

export class RegistrarLeases {
  readonly #boot: string;
  /** The last renewal of each source (the name of a lease, such as `docker`) since this agent started. */
  readonly #leases = new Map<string, { readonly report: string; readonly tick: number }>();
  /**
   * The scheduler leases found at startup. An automatic removal may delete them with the worker's rows. The agent
   * rewrites such rows, so it must rewrite their leases too.
   */
  readonly #inherited: Set<string>;
  #tick = 0;
  /** The last tick at which the disk was rejecting writes. */
  #refusedTick = -Infinity;

  /** `stored` are the leases that the agent finds on its disk at its start. */
  constructor(boot: string, stored: readonly RegistrarState[] = []) {
    this.#boot = boot;
    this.#inherited = new Set(stored.map(({ source }) => source).filter(isSchedulerLease));
  }

  /** The names of the schedulers' leases, whether or not they have lapsed or been written. */
  schedulers(stored: readonly RegistrarState[]): string[] {
    return this.#sources(stored).filter(isSchedulerLease);
  }

  /** Advances the leases' time. Call it every second. */
  tick(refusesWrites = false): void {
    this.#tick++;
    if (refusesWrites) this.#refusedTick = this.#tick;
  }

  /**
   * A registrar stops renewing while its writes are rejected. Once the disk works again, it gets one lease period to
   * renew before an expiry is written.
   */
  get mayWriteLapses(): boolean {
    return this.#tick - this.#refusedTick > LEASE_TICKS;
  }

  renew(source: string, report: RegistrarReport): void {
    this.#leases.set(source, { report: JSON.stringify(report), tick: this.#tick });
  }

  forget(source: string): void {
    this.#leases.delete(source);
    this.#inherited.delete(source);
  }

  /** Returns the lease states that differ from `stored` and should be written now. */
  due(stored: readonly RegistrarState[]): RegistrarState[] {
    return this.#changedStates(stored).filter(({ isLapsed }) => !isLapsed || this.mayWriteLapses);
  }

  /**
   * Returns the expiries that are not stored yet, as a bit mask. The mask is partial while a registrar still has time
   * to reconnect to its restarted agent.
   */
  unwritten(stored: readonly RegistrarState[]): { readonly leases: number; readonly isPartial: boolean } {
    const lapsed = this.#changedStates(stored).flatMap(({ source, isLapsed }) => (isLapsed ? source : []));
    if (this.#shouldReportSchedulers(stored, lapsed)) lapsed.push(SCHEDULERS);
    const isAwaited = ({ source, isLapsed }: RegistrarState): boolean => !isLapsed && !this.#leases.has(source);
    return {
      leases: SOURCES_BY_BIT.reduce((bits, source, at) => (lapsed.includes(source) ? bits | (1 << at) : bits), 0),
      isPartial: this.#tick <= LEASE_TICKS && stored.some(isAwaited),
    };
  }

  /**
   * Whether to set the schedulers' shared bit. All their leases must have expired, so that a dead scheduler never takes
   * traffic from a running one. The disk must also have failed recently. Otherwise, a scheduler that dies on most hosts
   * at once would make `UnwrittenLapses` ignore the registrars' expiries too.
   */
  #shouldReportSchedulers(stored: readonly RegistrarState[], lapsed: readonly string[]): boolean {
    if (this.#tick - this.#refusedTick > 2 * LEASE_TICKS) return false;
    const running = stored.filter(({ source, isLapsed }) => !isLapsed && isSchedulerLease(source));
    return running.length > 0 && running.every(({ source }) => lapsed.includes(source));
  }

  #sources(stored: readonly RegistrarState[]): string[] {
    return [...new Set([...stored.map(({ source }) => source), ...this.#leases.keys(), ...this.#inherited])];
  }

  #changedStates(stored: readonly RegistrarState[]): RegistrarState[] {
    const storedBySource = new Map(stored.map((state) => [state.source, state]));
    return this.#sources(stored).flatMap((source) => {
      const previous = storedBySource.get(source);
      const current = this.#stateOf(source, previous);
      const isUnchanged =
        previous?.isLapsed === current.isLapsed && previous.boot === current.boot && previous.report === current.report;
      return isUnchanged ? [] : [current];
    });
  }

  #stateOf(source: string, stored: RegistrarState | undefined): RegistrarState {
    const lease = this.#leases.get(source);
    // Without a renewal, the lease's time counts from the agent's start.
    const isOverdue = this.#tick - (lease?.tick ?? 0) > LEASE_TICKS;
    // A stored lease survives a restart of the agent, so that the registrar has time to reconnect, but not a reboot.
    const isCarriedOver = stored?.isLapsed === false && stored.boot === this.#boot;
    const isLapsed = isOverdue || (lease === undefined && !isCarriedOver);
    // An expired lease keeps its stored boot id, so a reboot alone does not change its state.
    const boot = isLapsed && stored !== undefined ? stored.boot : this.#boot;
    return { source, isLapsed, boot, report: lease?.report ?? stored?.report ?? "" };
  }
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
   * the failed ones. Their disks will not recover in the same second, so each node then gets another lease period.
   */
  tick(reports: ReadonlyMap<string, number>, running: ReadonlySet<string>): Map<string, string[]> {
    const tick = ++this.#tick;
    const nodes = [...reports.keys()];
    const isCommon = nodes.filter((node) => running.has(node)).length * 2 > running.size;
    const countsFrom = (node: string): number =>
      isCommon ? tick + LEASE_TICKS : (this.#countsFrom.get(node) ?? tick + GATHER_TICKS);
    this.#countsFrom = new Map(nodes.map((node) => [node, countsFrom(node)]));
    const counted = [...reports].filter(([node]) => countsFrom(node) <= tick);
    return new Map(counted.map(([node, bits]) => [node, SOURCES_BY_BIT.filter((_, at) => (bits & (1 << at)) !== 0)]));
  }
}
