/**
 * Decides when a region automatically removes a host that stays away, and when it deletes that host's rows. The
 * region's coordinator calls it, and writes the records that it returns. An absence counts only while a running agent
 * observes it. The total is recorded periodically, so that it adds up across restarts and changes of coordinator.
 *
 *   away ──the region's limit──► removed: its machines are hidden ──three more days──► dropped: its rows are deleted
 *
 * If the host returns at any stage, its own agent clears the record and writes its rows again.
 */
import { type AbsenceRecord, type Orders, removedNodes } from "./worker-orders.ts";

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
   * The extra wait before a removal if `isDeparted` is false, for example because only half of the members have lost
   * contact. Half of a region cannot tell a network partition from the loss of the other half.
   */
  withoutDeparture: DAY_MS,
  /** How long the rows are kept after the removal. A host that returns after a weekend need not rewrite them. */
  rowsKept: 3 * DAY_MS,
} as const;

/** Times one uninterrupted loss of contact with a host. */
interface AbsenceTimer {
  /** When this agent lost contact. */
  readonly sinceMs: number;
  /** The total in the record that this agent saw last. */
  readonly recordedMs: number;
  /**
   * When the absence would have begun if this agent had observed all of it. For an agent that starts at 12:00 and finds
   * a record of two hours, this is 10:00.
   */
  readonly beganMs: number;
}

export class AbsenceTracker {
  readonly #generation: number;
  #timers = new Map<string, AbsenceTimer>();

  constructor(generation: number) {
    this.#generation = generation;
  }

  /**
   * `absentHosts` lists all hosts whose absence currently counts.
   *
   * Rows are dropped only if `isUndivided` confirms that there is no network partition. Otherwise the two sides would
   * drop each other's rows, and all machines would briefly be missing when the sides reconnect. A removal that no
   * majority supports needs the same confirmation, or an isolated agent would regard itself as the whole region, and
   * report its old lists as current. Without routers, `isUndivided` returns undefined. Such a removal then never
   * happens, but rows are still dropped, because a majority has seen their host depart.
   */
  recordsToWrite<T extends AbsentHost>(
    absentHosts: readonly T[],
    limitMs: number,
    nowMs: number,
    isUndivided: () => boolean | undefined,
  ): [T, AbsenceRecord][] {
    const previousTimers = this.#timers;
    this.#timers = new Map();
    const writes: [T, AbsenceRecord][] = [];
    for (const host of absentHosts) {
      // The host's rows have already been dropped, and no restore has brought them back.
      if (host.record?.droppedIn === this.#generation) continue;
      const timer = updateTimer(host, previousTimers.get(host.id), nowMs);
      this.#timers.set(host.id, timer);
      const awayMs = Math.floor(nowMs - timer.beganMs);
      const record = this.#nextRecord(host, awayMs, limitMs, isUndivided);
      const isObservedLongEnough = nowMs - host.sinceMs >= ABSENCE_MS.missedMin;
      if (record !== undefined && isObservedLongEnough) writes.push([host, record]);
    }
    return writes;
  }

  /** Returns the record for the host's next stage, or a periodic update of its total. Undefined if neither is due. */
  #nextRecord(
    { record, isDeparted }: AbsentHost,
    awayMs: number,
    limitMs: number,
    isUndivided: () => boolean | undefined,
  ): AbsenceRecord | undefined {
    if (record?.isRemoved !== true) {
      const isDue = isDeparted
        ? awayMs >= limitMs
        : awayMs >= limitMs + ABSENCE_MS.withoutDeparture && isUndivided() === true;
      if (isDue) return { awayMs, isRemoved: true };
    } else {
      const dropAfterMs = limitMs + ABSENCE_MS.rowsKept;
      if (awayMs >= dropAfterMs && isUndivided() !== false)
        return { awayMs, isRemoved: true, droppedIn: this.#generation };
    }
    const unrecordedMs = awayMs - (record?.awayMs ?? 0);
    return unrecordedMs >= ABSENCE_MS.recordEvery ? { ...record, awayMs } : undefined;
  }
}

function updateTimer({ sinceMs, record }: AbsentHost, previous: AbsenceTimer | undefined, nowMs: number): AbsenceTimer {
  const isSameLossOfContact = previous?.sinceMs === sinceMs;
  const recordedMs = record?.awayMs ?? 0;
  // If the record has been cleared since the last call, the count starts again.
  const hadRecord = isSameLossOfContact && previous.recordedMs > 0;
  if (hadRecord && record === undefined) return { sinceMs, recordedMs, beganMs: nowMs };
  // Otherwise, the longer of the observed and the recorded absence counts.
  const observedStartMs = isSameLossOfContact ? previous.beganMs : sinceMs;
  return { sinceMs, recordedMs, beganMs: Math.min(observedStartMs, nowMs - recordedMs) };
}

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
