/**
 * Decides when a host that stays away is removed, and when its rows are dropped. Only time in which a running agent has missed the host
 * counts. That time is recorded now and then, so that it adds up over restarts and changes of the counting agent.
 *
 *   away ──the region's limit──► removed: its machines are hidden ──three more days──► dropped: its rows are deleted
 *
 * The host's own agent lifts the record in any state, and writes its rows again.
 */
import { type AbsenceRecord, type Orders, removedNodes } from "./worker-orders.js";

export interface MissedHost {
  /** Any name that stays the same. */
  readonly id: string;
  /** Since when this agent has missed it, by its monotonic clock. */
  readonly sinceMs: number;
  /** It has said goodbye, or most members have missed it. */
  readonly isDeparted: boolean;
  readonly record: AbsenceRecord | undefined;
}

const DAY_MS = 86_400_000;

export const ABSENCE_MS = {
  /** A host may have returned while this agent was down, and not have been heard of yet. */
  missedMin: 30_000,
  /** A restart of the counting agent loses at most this much. */
  recordEvery: 900_000,
  /** Half of a region cannot tell a split from a loss, so it waits this much longer. */
  withoutDeparture: DAY_MS,
  /** Outlasts a weekend. Until then a returning host needs to write nothing again. */
  rowsKept: 3 * DAY_MS,
} as const;

export function absenceOf(orders: Orders, node: string): AbsenceRecord | undefined {
  return orders[`absence/${node}`]?.detail;
}

export function areAutoRemoved(orders: Orders, nodes: readonly string[]): boolean {
  return nodes.length > 0 && nodes.every((node) => absenceOf(orders, node)?.isRemoved === true);
}

/** Whether an operator or the region has removed each of these nodes. */
export function areGivenUp(orders: Orders, nodes: readonly string[]): boolean {
  return nodes.every((node) => removedNodes(orders).includes(node) || areAutoRemoved(orders, [node]));
}

export class AbsenceCount {
  readonly #generation: number;
  /** By host, the record that this agent saw last, and when the absence would have begun if all of it had been witnessed here. */
  #counts = new Map<string, { readonly sinceMs: number; readonly recordedMs: number; readonly beganMs: number }>();

  constructor(generation: number) {
    this.#generation = generation;
  }

  /**
   * `missed` are all hosts that count now. Returns the records to write. Rows are dropped only if `isUndivided`: the two sides of a
   * partition would drop each other's, and all machines would be missing for a moment when they meet.
   */
  due<T extends MissedHost>(
    missed: readonly T[],
    limitMs: number,
    nowMs: number,
    isUndivided: () => boolean,
  ): [T, AbsenceRecord][] {
    const before = this.#counts;
    this.#counts = new Map();
    return missed.flatMap((host): [T, AbsenceRecord][] => {
      const { id, sinceMs, record } = host;
      if (record?.droppedIn === this.#generation) return [];
      const [last, recordedMs] = [
        before.get(id)?.sinceMs === sinceMs ? before.get(id) : undefined,
        record?.awayMs ?? 0,
      ];
      const wasLifted = record === undefined && (last?.recordedMs ?? 0) > 0;
      const beganMs = wasLifted ? nowMs : Math.min(last?.beganMs ?? sinceMs, nowMs - recordedMs);
      this.#counts.set(id, { sinceMs, recordedMs, beganMs });
      const next = this.#next(host, Math.floor(nowMs - beganMs), limitMs, isUndivided);
      return next === undefined || nowMs - sinceMs < ABSENCE_MS.missedMin ? [] : [[host, next]];
    });
  }

  #next(
    { record, isDeparted }: MissedHost,
    awayMs: number,
    limitMs: number,
    mayDrop: () => boolean,
  ): AbsenceRecord | undefined {
    if (record?.isRemoved !== true) {
      if (awayMs >= limitMs + (isDeparted ? 0 : ABSENCE_MS.withoutDeparture)) return { awayMs, isRemoved: true };
    } else if (awayMs >= limitMs + ABSENCE_MS.rowsKept && mayDrop())
      return { awayMs, isRemoved: true, droppedIn: this.#generation };
    return awayMs - (record?.awayMs ?? 0) >= ABSENCE_MS.recordEvery ? { ...record, awayMs } : undefined;
  }
}
