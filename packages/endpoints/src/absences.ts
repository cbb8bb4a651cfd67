/**
 * Decides when a region automatically removes a host that stays away, and when it deletes that host's rows. The
 * region's coordinator calls it, and writes the records that it returns. An absence counts only while a running agent
 * observes it. The total is recorded periodically, so that it adds up across restarts and changes of coordinator.
 *
 *   away ──the region's limit──► removed: its machines are hidden ──three more days──► dropped: its rows are deleted
 *
 * If the host returns at any stage, its own agent clears the record and writes its rows again.
 */
import { type AbsenceRecord, type Orders, removedNodes } from "./worker-orders.js";

export interface AbsentHost {
  /** Any identifier that stays the same from one call to the next. */
  readonly id: string;
  /** When this agent lost contact with the host, by its monotonic clock. */
  readonly sinceMs: number;
  /** The host's agent has stopped cleanly, or most members have lost contact with it. */
  readonly isDeparted: boolean;
  readonly record: AbsenceRecord | undefined;
}

const DAY_MS = 86_400_000;

export const ABSENCE_MS = {
  /**
   * This agent must observe an absence for this long before it writes anything. The host may have returned while this
   * agent was down, and not have made contact yet.
   */
  missedMin: 30_000,
  /** How often the total is recorded. A restart of the coordinator loses at most this much of it. */
  recordEvery: 900_000,
  /**
   * The extra wait if no departure is recorded. Half of a region cannot tell a network partition from the loss of the
   * other half.
   */
  withoutDeparture: DAY_MS,
  /** How long the rows are kept after the removal. A host that returns after a weekend need not rewrite them. */
  rowsKept: 3 * DAY_MS,
} as const;

export function absenceOf(orders: Orders, node: string): AbsenceRecord | undefined {
  return orders[`absence/${node}`]?.detail;
}

export function areAutoRemoved(orders: Orders, nodes: readonly string[]): boolean {
  return nodes.length > 0 && nodes.every((node) => absenceOf(orders, node)?.isRemoved === true);
}

/** Whether an operator or the region has removed each of these nodes. */
export function areAllRemoved(orders: Orders, nodes: readonly string[]): boolean {
  return nodes.every((node) => removedNodes(orders).includes(node) || areAutoRemoved(orders, [node]));
}

export class AbsenceTracker {
  readonly #generation: number;
  /**
   * For each host, `recordedMs` is the total in the record that this agent saw last. `beganMs` is when the absence
   * would have begun if this agent had observed all of it.
   */
  #counts = new Map<string, { readonly sinceMs: number; readonly recordedMs: number; readonly beganMs: number }>();

  constructor(generation: number) {
    this.#generation = generation;
  }

  /**
   * Returns the records to write. `missed` lists all hosts whose absence currently counts.
   *
   * Rows are dropped only if `isUndivided` confirms that there is no network partition. Otherwise the two sides would
   * drop each other's rows, and all machines would briefly be missing when the sides reconnect.
   */
  due<T extends AbsentHost>(
    missed: readonly T[],
    limitMs: number,
    nowMs: number,
    isUndivided: () => boolean,
  ): [T, AbsenceRecord][] {
    const previousCounts = this.#counts;
    this.#counts = new Map();
    return missed.flatMap((host): [T, AbsenceRecord][] => {
      const { id, sinceMs, record } = host;
      // The host's rows have already been dropped, and no restore has brought them back.
      if (record?.droppedIn === this.#generation) return [];
      // The previous count applies only if it is about the same loss of contact.
      const previousCount = previousCounts.get(id)?.sinceMs === sinceMs ? previousCounts.get(id) : undefined;
      const recordedMs = record?.awayMs ?? 0;
      // If the record has been cleared since the last call, the count starts again. Otherwise, the longer of the
      // observed and the recorded absence counts.
      const wasCleared = record === undefined && (previousCount?.recordedMs ?? 0) > 0;
      const beganMs = wasCleared ? nowMs : Math.min(previousCount?.beganMs ?? sinceMs, nowMs - recordedMs);
      this.#counts.set(id, { sinceMs, recordedMs, beganMs });
      const next = this.#nextRecord(host, Math.floor(nowMs - beganMs), limitMs, isUndivided);
      return next === undefined || nowMs - sinceMs < ABSENCE_MS.missedMin ? [] : [[host, next]];
    });
  }

  /** Returns the record for the host's next stage, or a periodic update of its total. Undefined if neither is due. */
  #nextRecord(
    { record, isDeparted }: AbsentHost,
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
