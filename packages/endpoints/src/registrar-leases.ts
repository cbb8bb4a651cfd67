/**
 * The leases of one worker's registrars. A registrar renews its lease at its own agent, in memory. The region hears only of changes, so a
 * healthy registrar costs no write. A lapse that the disk does not take is told to the other agents, who keep it in memory.
 */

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

/** The sources of a worker's own registrars. Their order gives the bits that agents tell each other, so it must stay. */
export const WORKER_SOURCES: readonly string[] = ["docker", "file", "consul"];

/** Lapses with one cause are heard within this time, so the first of them hides nothing. */
export const GATHER_TICKS = 3;

export class RegistrarLeases {
  readonly #boot: string;
  readonly #leases = new Map<string, { readonly report: string; readonly tick: number }>();
  #tick = 0;
  #refusedTick = -Infinity;

  constructor(boot: string) {
    this.#boot = boot;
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
  }

  /** The states to write, so that the region knows the truth. */
  due(stored: readonly RegistrarState[]): RegistrarState[] {
    return this.#news(stored).filter(({ isLapsed }) => !isLapsed || this.mayWriteLapses);
  }

  /** The lapses that the region lacks, as bits. They are partial while a registrar has time to find its restarted agent. */
  unwritten(stored: readonly RegistrarState[]): { readonly leases: number; readonly isPartial: boolean } {
    const lapsed = this.#news(stored).flatMap(({ source, isLapsed }) => (isLapsed ? source : []));
    const isAwaited = ({ source, isLapsed }: RegistrarState): boolean => !isLapsed && !this.#leases.has(source);
    return {
      leases: WORKER_SOURCES.reduce((bits, source, at) => (lapsed.includes(source) ? bits | (1 << at) : bits), 0),
      isPartial: this.#tick <= LEASE_TICKS && stored.some(isAwaited),
    };
  }

  #news(stored: readonly RegistrarState[]): RegistrarState[] {
    const known = new Map(stored.map((state) => [state.source, state]));
    return [...new Set([...known.keys(), ...this.#leases.keys()])].flatMap((source) => {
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
    return new Map(counted.map(([node, bits]) => [node, WORKER_SOURCES.filter((_, at) => (bits & (1 << at)) !== 0)]));
  }
}
