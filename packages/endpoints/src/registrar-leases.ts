/**
 * The leases of one worker's registrars. A registrar renews its lease at its own agent, in memory. The region hears only of changes, so a
 * healthy registrar costs no write.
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

export class RegistrarLeases {
  readonly #boot: string;
  readonly #leases = new Map<string, { readonly report: string; readonly tick: number }>();
  #tick = 0;

  constructor(boot: string) {
    this.#boot = boot;
  }

  /** Call it every second. */
  tick(): void {
    this.#tick++;
  }

  renew(source: string, report: RegistrarReport): void {
    this.#leases.set(source, { report: JSON.stringify(report), tick: this.#tick });
  }

  forget(source: string): void {
    this.#leases.delete(source);
  }

  /** The states to write, so that the region knows the truth. */
  due(stored: readonly RegistrarState[]): RegistrarState[] {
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
