/**
 * Tracks the leases of Kubernetes registrars. Pod rows have no worker, so any agent can change them, and the lease
 * moves to whichever agent the registrar calls.
 *
 * Pods keep running without their registrar and their API server, so a lease expires in two stages:
 *
 *   renewed ──10 s without a renewal──► flagged: the pods stay healthy ──15 minutes──► expired (`isLapsed`)
 *
 * In a stored lease, the field `boot` names its holder: the worker whose agent received the last renewal.
 */
import {
  isAlreadyStored,
  LEASE_TICKS,
  parseRegistrarReport,
  type RegistrarReport,
  type RegistrarState,
} from "./leases.ts";

/**
 * How long pods keep their last known state after their lease is flagged. This covers the replacement of a dead node's
 * pods, and most upgrades of a control plane.
 */
export const POD_GRACE_MINUTES = 15;

/** What this agent knows about the agents that can hold a lease. */
export interface Holders {
  /** Whether this worker's agent is reachable. */
  readonly isUp: (worker: string) => boolean;
  /** Whether this agent is the coordinator, which expires the leases held by unreachable agents. */
  readonly isCoordinator: () => boolean;
}

export class KubernetesLeases {
  readonly #self: string;
  /** For each source, the number of ticks since its last renewal here, or since its holder was last reachable. */
  readonly #timers = new Map<string, { readonly holder: string; readonly ticks: number }>();

  /** `self` is this agent's worker. */
  constructor(self: string) {
    this.#self = self;
  }

  /**
   * Notes a renewal, and returns the state to write, if it has changed. Only a renewal moves a lease to another agent,
   * so the former holder never takes it back by itself.
   */
  renew(source: string, report: RegistrarReport, stored: readonly RegistrarState[]): RegistrarState[] {
    this.#timers.delete(source);
    const renewed = { source, isLapsed: false, boot: this.#self, report: JSON.stringify(report) };
    const previous = stored.find((it) => it.source === source);
    return isAlreadyStored(renewed, previous) ? [] : [renewed];
  }

  /** Counts the time without renewals. Call it every second. */
  tick(stored: readonly RegistrarState[], { isUp }: Holders): void {
    const before = new Map(this.#timers);
    this.#timers.clear();
    for (const { source, isLapsed, boot: holder } of stored) {
      if (isLapsed) continue;
      const isTimedByAnotherAgent = holder !== this.#self && isUp(holder);
      if (isTimedByAnotherAgent) continue;
      const last = before.get(source);
      this.#timers.set(source, { holder, ticks: last?.holder === holder ? last.ticks + 1 : 1 });
    }
  }

  /** Returns the new states of the leases that this agent has to flag or to expire. */
  statesToWrite(stored: readonly RegistrarState[], { isCoordinator }: Holders, wallMs: number): RegistrarState[] {
    return stored.flatMap((state) => {
      const { source, isLapsed, boot: holder } = state;
      const timer = this.#timers.get(source);
      if (isLapsed || timer?.holder !== holder) return [];
      const overdueSeconds = timer.ticks - LEASE_TICKS;
      if (overdueSeconds <= 0) return [];
      // An overdue lease is handled by its holder or, if the holder is unreachable, by the coordinator.
      const isResponsible = holder === this.#self || isCoordinator();
      if (!isResponsible) return [];
      return flagOrExpire(state, overdueSeconds, wallMs) ?? [];
    });
  }
}

/** Takes an overdue lease to its next stage. Returns undefined while a flagged lease's grace period lasts. */
function flagOrExpire(state: RegistrarState, overdueSeconds: number, wallMs: number): RegistrarState | undefined {
  const report = parseRegistrarReport(state.report);
  const flaggedAtMs = report.silentSinceMs; // A lease is flagged by setting this field.
  if (flaggedAtMs === undefined) return { ...state, report: JSON.stringify({ ...report, silentSinceMs: wallMs }) };
  // The flag's timestamp survives restarts and moves of the lease. This agent's own count limits the wait in case a
  // clock that was ahead wrote that timestamp.
  const silentSeconds = Math.max((wallMs - flaggedAtMs) / 1000, overdueSeconds);
  return silentSeconds > POD_GRACE_MINUTES * 60 ? { ...state, isLapsed: true } : undefined;
}

/** Whether the lease has expired or is flagged as not renewed. A flagged lease's rows stay healthy until it expires. */
export function isLeaseOverdue({ isLapsed, report }: RegistrarState): boolean {
  return isLapsed || parseRegistrarReport(report).silentSinceMs !== undefined;
}
