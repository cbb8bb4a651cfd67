/**
 * Remembers what each registrar last told this agent about its source: that it can read the source, or why it cannot.
 *
 * A failure must not travel with the lease, because a renewal makes the source's rows healthy, also at agents that
 * ignore a new field. It is therefore only kept in memory, and is forgotten soon after its registrar stops repeating it.
 */
import { LEASE_TICKS } from "./leases.ts";

/** The most sources that are remembered. Each Kubernetes namespace can be one. The longest silent is forgotten first. */
export const SOURCE_READS_MAX = 256;

export interface SourceFailure {
  /** The error and its remedy, beginning with "cannot read". */
  readonly error: string;
  /** How long the registrar has been failing. */
  readonly seconds: number;
}

export interface SourceRead {
  readonly source: string;
  readonly failure: SourceFailure | undefined;
  /** The number of ticks since the registrar's last request. */
  readonly ageTicks: number;
}

export class SourceReads {
  readonly #bySource = new Map<string, { readonly failure: SourceFailure | undefined; readonly tick: number }>();
  #tick = 0;

  /** Notes a failure or, without one, a renewal of the source's lease. */
  note(source: string, failure?: SourceFailure): void {
    this.forget(source);
    this.#bySource.set(source, { failure, tick: this.#tick });
    const [longestSilent = ""] = this.#bySource.keys();
    if (this.#bySource.size > SOURCE_READS_MAX) this.forget(longestSilent);
  }

  forget(source: string): void {
    this.#bySource.delete(source);
  }

  /** The agent calls this every second. */
  tick(): void {
    this.#tick++;
    for (const [source, { tick }] of this.#bySource) if (this.#tick - tick > LEASE_TICKS) this.forget(source);
  }

  /** Sorted by source, so that a finding's text does not depend on the order of the requests. */
  list(): SourceRead[] {
    return [...this.#bySource]
      .map(([source, { failure, tick }]) => ({ source, failure, ageTicks: this.#tick - tick }))
      .sort((a, b) => (a.source < b.source ? -1 : 1));
  }
}

/** Whether a failure has outlasted a lease. A shorter one, such as a restart of Docker, is no cause for a warning. */
export function isLastingFailure({ seconds }: SourceFailure): boolean {
  return seconds > LEASE_TICKS;
}
