/**
 * The leases of one worker's registrars. A registrar renews its lease at its own agent, in memory. The region hears only of changes, so a
 * healthy registrar costs no write. A lapse that the disk does not take is told to the other agents, who keep it in memory.
 *
 * A user's scheduler holds its lease in the same way, under a name of its own.
 */
import { isSchedulerLease, WORKER_SOURCES } from "./scheduler-leases.js";

export interface RegistrarReport {
  /** By the row's id, why a machine is stopped. */
  readonly failing: Readonly<Record<string, string>>;
  readonly problems: readonly string[];
  /** In Unix ms, when an agent found the registrar of a cluster silent. Agents of 0.2.0 ignore it, and so keep the pods too. */
  readonly silentSinceMs?: number;
}

export function reportIn(text: string): RegistrarReport {
  return { failing: {}, problems: [], ...(JSON.parse(text || "{}") as Partial<RegistrarReport>) };
}

/** What the region knows of a registrar. */
export interface RegistrarState {
  readonly source: string;
  readonly isLapsed: boolean;
  /** Tells apart the starts of the worker's operating system; empty where that has no such id. */
  readonly boot: string;
  /** A `RegistrarReport` as JSON. */
  readonly report: string;
}

/** Leases count the agent's ticks, and not time: an agent that stood still has not read the renewals that wait for it. */
export const LEASE_TICKS = 10;

/** Stands for the leases of all of a worker's schedulers, which share one bit. No lease has this name. */
const SCHEDULERS = "*";
/** What the bits that agents tell each other stand for. Agents of 0.4.0 ignore the last one. */
const TOLD = [...WORKER_SOURCES, SCHEDULERS];

/** Whether a source is among the lapses that `UnwrittenLapses` has returned for its worker. */
export function isAmongLapses(source: string, unwritten: readonly string[]): boolean {
  return unwritten.includes(isSchedulerLease(source) ? SCHEDULERS : source);
}

/** Lapses with one cause are heard within this time, so the first of them hides nothing. */
export const GATHER_TICKS = 3;

export class RegistrarLeases {
  readonly #boot: string;
  readonly #leases = new Map<string, { readonly report: string; readonly tick: number }>();
  /** The region may have dropped these leases with the worker's rows. The agent writes such rows again, so their leases must return too. */
  readonly #inherited: Set<string>;
  #tick = 0;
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

  /** Call it every second. */
  tick(refusesWrites = false): void {
    this.#tick++;
    if (refusesWrites) this.#refusedTick = this.#tick;
  }

  /** A registrar stops vouching while its writes are refused. Once the disk is back, it gets a lease's time before a lapse is written. */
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

  /** The states to write, so that the region knows the truth. */
  due(stored: readonly RegistrarState[]): RegistrarState[] {
    return this.#news(stored).filter(({ isLapsed }) => !isLapsed || this.mayWriteLapses);
  }

  /** The lapses that the region lacks, as bits. They are partial while a registrar has time to find its restarted agent. */
  unwritten(stored: readonly RegistrarState[]): { readonly leases: number; readonly isPartial: boolean } {
    const lapsed = this.#news(stored).flatMap(({ source, isLapsed }) => (isLapsed ? source : []));
    if (this.#tellsOfSchedulers(stored, lapsed)) lapsed.push(SCHEDULERS);
    const isAwaited = ({ source, isLapsed }: RegistrarState): boolean => !isLapsed && !this.#leases.has(source);
    return {
      leases: TOLD.reduce((bits, source, at) => (lapsed.includes(source) ? bits | (1 << at) : bits), 0),
      isPartial: this.#tick <= LEASE_TICKS && stored.some(isAwaited),
    };
  }

  /**
   * Only when no scheduler is left, so that a dead one never takes traffic from a running one. And only around a failure of the disk,
   * since a scheduler that dies on most hosts at once would otherwise keep the lapses of registrars from counting.
   */
  #tellsOfSchedulers(stored: readonly RegistrarState[], lapsed: readonly string[]): boolean {
    if (this.#tick - this.#refusedTick > 2 * LEASE_TICKS) return false;
    const running = stored.filter(({ source, isLapsed }) => !isLapsed && isSchedulerLease(source));
    return running.length > 0 && running.every(({ source }) => lapsed.includes(source));
  }

  #sources(stored: readonly RegistrarState[]): string[] {
    return [...new Set([...stored.map(({ source }) => source), ...this.#leases.keys(), ...this.#inherited])];
  }

  #news(stored: readonly RegistrarState[]): RegistrarState[] {
    const known = new Map(stored.map((state) => [state.source, state]));
    return this.#sources(stored).flatMap((source) => {
      const [was, is] = [known.get(source), this.#stateOf(source, known.get(source))];
      return was?.isLapsed === is.isLapsed && was.boot === is.boot && was.report === is.report ? [] : [is];
    });
  }

  #stateOf(source: string, stored: RegistrarState | undefined): RegistrarState {
    const lease = this.#leases.get(source);
    // A registrar outlives a restart of its agent, and gets the time to find it again. It does not outlive a reboot.
    const isLapsed =
      this.#tick - (lease?.tick ?? 0) > LEASE_TICKS ||
      (lease === undefined && (stored?.isLapsed !== false || stored.boot !== this.#boot));
    const boot = isLapsed && stored !== undefined ? stored.boot : this.#boot;
    return { source, isLapsed, boot, report: lease?.report ?? stored?.report ?? "" };
  }
}

/** Decides which of the lapses that hosts could not write count here. */
export class UnwrittenLapses {
  /** By node, the tick from which its report counts. */
  #countsFrom = new Map<string, number>();
  #tick = 0;

  /**
   * Call it every second, with the bits of each node that reports a lapse, and the running nodes that could. Returns the lapsed sources
   * by node. If most report one, healthy machines would leave with the failed ones all over the region, so none counts. Their disks do
   * not return in the same second, so each then gets a lease's time.
   */
  tick(reports: ReadonlyMap<string, number>, running: ReadonlySet<string>): Map<string, string[]> {
    const tick = ++this.#tick;
    const nodes = [...reports.keys()];
    const isCommon = nodes.filter((node) => running.has(node)).length * 2 > running.size;
    const countsFrom = (node: string): number =>
      isCommon ? tick + LEASE_TICKS : (this.#countsFrom.get(node) ?? tick + GATHER_TICKS);
    this.#countsFrom = new Map(nodes.map((node) => [node, countsFrom(node)]));
    const counted = [...reports].filter(([node]) => countsFrom(node) <= tick);
    return new Map(counted.map(([node, bits]) => [node, TOLD.filter((_, at) => (bits & (1 << at)) !== 0)]));
  }
}
