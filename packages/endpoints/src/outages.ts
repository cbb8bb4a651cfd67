/**
 * Decides which outage records a cluster writes when workers or regions go down and return. These records appear in the
 * fleet's timeline. `outageWrites` compares the stored records with what is down now, and keeps no other state, so any
 * agent can take over the work.
 */

export interface Outage {
  readonly key: string;
  /** The workers or regions that went down together. */
  readonly names: readonly string[];
  /** The names that have not returned yet. */
  readonly away: readonly string[];
  /** The workers or regions stopped cleanly, rather than becoming unreachable. */
  readonly isStopped: boolean;
  /** How often they went down. */
  readonly times: number;
  readonly firstMs: number;
  /** When they last went down. */
  readonly downMs: number;
  /** When one of them last returned, or `downMs` if none has returned since then. */
  readonly lastMs: number;
}

export interface Down {
  readonly name: string;
  readonly sinceMs: number;
  readonly isStopped: boolean;
}

/**
 * What is down and up right now. A name may be neither, because an agent that has just started has not heard from
 * everybody.
 */
export interface OutageObservation {
  readonly down: readonly Down[];
  readonly isUp: (name: string) => boolean;
}

export const OUTAGE_LIMITS = {
  /** The number of records kept for each kind of outage. The least recently changed record is dropped first. */
  kept: 500,
  /** Up to this many names that go down at once get separate records. A larger group shares a record. */
  apart: 3,
  namesPerRecord: 200,
  /** One transaction adds at most this many records, and changes at most this many. The rest wait for the next. */
  recordsAtOnce: 5,
  /** If the same names go down again within this time of their return, their record is reused. */
  flapMs: 600_000,
  /** The largest burst of transactions. After a burst, changes are batched into one transaction per `writeEveryMs`. */
  writesAtOnce: 20,
  writeEveryMs: 30_000,
} as const;

export interface OutageWrites {
  readonly written: readonly Outage[];
  readonly dropped: readonly string[];
}

export function outageWrites(
  records: readonly Outage[],
  { down, isUp }: OutageObservation,
  nowMs: number,
  newKey: () => string,
): OutageWrites {
  const { kept, recordsAtOnce } = OUTAGE_LIMITS;
  const oldestFirst = records.toSorted((a, b) => a.lastMs - b.lastMs);
  // Ignore outages that predate the oldest record, because their own records may have been dropped. Writing one again
  // would drop the next record, and so on for ever.
  const horizonMs = records.length < kept ? -Infinity : (oldestFirst[0]?.lastMs ?? 0);
  const recorded = new Set(records.flatMap(({ away }) => away));
  const unrecorded = new Map(
    down.flatMap((it) => (recorded.has(it.name) || it.sinceMs <= horizonMs ? [] : [[it.name, it]])),
  );
  // The newest records are tried first, so that a flap reopens the latest record of its names. `flapped` removes those
  // names from `unrecorded`, so that they get no new record below.
  const changed = oldestFirst
    .toReversed()
    .flatMap((record) => returned(record, isUp, nowMs) ?? flapped(record, unrecorded) ?? [])
    .slice(-recordsAtOnce);
  const begun = groupsOf([...unrecorded.values()])
    .slice(0, recordsAtOnce)
    .map((group) => newRecord(group, newKey()));
  // Old records are dropped only to make room for new ones.
  const surplus = begun.length === 0 ? 0 : Math.min(records.length + begun.length - kept, 2 * recordsAtOnce);
  const dropped = oldestFirst.filter(({ key }) => !changed.some((it) => it.key === key)).slice(0, Math.max(0, surplus));
  return { written: [...changed, ...begun], dropped: dropped.map(({ key }) => key) };
}

/** Returns the updated record if any of its names is up again. */
function returned(record: Outage, isUp: OutageObservation["isUp"], nowMs: number): Outage | undefined {
  const away = record.away.filter((name) => !isUp(name));
  return away.length === record.away.length ? undefined : { ...record, away, lastMs: Math.max(nowMs, record.lastMs) };
}

/**
 * Reopens a record if all of its names have gone down again soon, and removes them from `unrecorded`. A single host
 * that fails after a mass outage does not reopen the whole group's record.
 */
function flapped(record: Outage, unrecorded: Map<string, Down>): Outage | undefined {
  const { names, away, times, lastMs } = record;
  if (away.length > 0 || !names.every((name) => unrecorded.has(name))) return undefined;
  const { downMs, isStopped } = newRecord(
    names.flatMap((name) => unrecorded.get(name) ?? []),
    record.key,
  );
  if (downMs - lastMs > OUTAGE_LIMITS.flapMs) return undefined;
  for (const name of names) unrecorded.delete(name);
  const againMs = Math.max(downMs, lastMs + 1);
  return { ...record, away: names, isStopped, times: times + 1, downMs: againMs, lastMs: againMs };
}

/** Divides new outages into groups that each get one record. Clean stops never share a record with failures. */
function groupsOf(unrecorded: readonly Down[]): Down[][] {
  const { apart, namesPerRecord } = OUTAGE_LIMITS;
  const size = unrecorded.length <= apart ? 1 : namesPerRecord;
  return [false, true].flatMap((isStopped) => {
    const alike = unrecorded.filter((it) => it.isStopped === isStopped).sort((a, b) => a.sinceMs - b.sinceMs);
    return Array.from({ length: Math.ceil(alike.length / size) }, (_, at) => alike.slice(at * size, (at + 1) * size));
  });
}

function newRecord(group: readonly Down[], key: string): Outage {
  const names = group.map(({ name }) => name).sort();
  const downMs = Math.floor(Math.max(...group.map(({ sinceMs }) => sinceMs)));
  const isStopped = group.every((it) => it.isStopped);
  return { key, names, away: names, isStopped, times: 1, firstMs: downMs, downMs, lastMs: downMs };
}

/** Rate-limits the transactions that write outage records, while allowing a burst. */
export class OutageRateLimit {
  /** When a full burst will be allowed again. */
  #refilledAtMs = -Infinity;

  allows(nowMs: number): boolean {
    return this.#refilledAtMs - nowMs <= (OUTAGE_LIMITS.writesAtOnce - 1) * OUTAGE_LIMITS.writeEveryMs;
  }

  spend(nowMs: number): void {
    this.#refilledAtMs = Math.max(this.#refilledAtMs, nowMs) + OUTAGE_LIMITS.writeEveryMs;
  }
}
