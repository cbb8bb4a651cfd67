/**
 * Decides which outage records a cluster writes when workers or regions go down and return. These records appear in the
 * fleet's timeline. `outageWrites` compares the stored records with what is down now, and keeps no other state, so any
 * agent can take over the work.
 *
 * For example, `iad-3` dies, and gets a new record that lists it as `away`. When it returns, `away` is emptied. If it
 * dies again within ten minutes (a flap), the same record is reopened with `times: 2`.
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

interface OutageWrites {
  readonly written: readonly Outage[];
  readonly dropped: readonly string[];
}

export function outageWrites(
  records: readonly Outage[],
  observation: OutageObservation,
  nowMs: number,
  newKey: () => string,
): OutageWrites {
  const { recordsAtOnce } = OUTAGE_LIMITS;
  const oldestFirst = records.toSorted((a, b) => a.lastMs - b.lastMs);
  const { updates, newOutages } = updateRecords(oldestFirst, observation, nowMs);
  const changed = updates.slice(-recordsAtOnce); // If there are too many, the oldest records are written first.
  const groups = groupOutages(newOutages).slice(0, recordsAtOnce);
  const added = groups.map((group) => newRecord(group, newKey()));
  return { written: [...changed, ...added], dropped: keysToDrop(oldestFirst, changed, added.length) };
}

/** Returns the records that a return or a flap changes, newest first, and the outages that still need a record. */
function updateRecords(
  oldestFirst: readonly Outage[],
  { down, isUp }: OutageObservation,
  nowMs: number,
): { updates: Outage[]; newOutages: Down[] } {
  const unrecorded = findUnrecorded(down, oldestFirst);

  // The newest records are tried first, so that a flap reopens the latest record of its names.
  const updates: Outage[] = [];
  for (const record of oldestFirst.toReversed()) {
    const afterReturns = recordReturns(record, isUp, nowMs);
    if (afterReturns !== undefined) {
      updates.push(afterReturns);
      continue;
    }
    const reopened = reopenForFlap(record, unrecorded);
    if (reopened === undefined) continue;
    updates.push(reopened);
    for (const name of reopened.names) unrecorded.delete(name);
  }
  return { updates, newOutages: [...unrecorded.values()] };
}

/** Returns, by name, what is down but is not listed as away in any record. */
function findUnrecorded(down: readonly Down[], oldestFirst: readonly Outage[]): Map<string, Down> {
  const recordedNames = new Set(oldestFirst.flatMap(({ away }) => away));
  const isFull = oldestFirst.length >= OUTAGE_LIMITS.kept;
  const oldestRecordMs = oldestFirst[0]?.lastMs ?? 0;
  const unrecorded = new Map<string, Down>();
  for (const outage of down) {
    // An outage that is older than every record may have lost its record to the limit `kept`. Recording it again would
    // push out the next record, and so on for ever.
    const mayHaveBeenDropped = isFull && outage.sinceMs <= oldestRecordMs;
    if (!recordedNames.has(outage.name) && !mayHaveBeenDropped) unrecorded.set(outage.name, outage);
  }
  return unrecorded;
}

/** Returns the updated record if any of its names is up again. */
function recordReturns(record: Outage, isUp: OutageObservation["isUp"], nowMs: number): Outage | undefined {
  const away = record.away.filter((name) => !isUp(name));
  return away.length === record.away.length ? undefined : { ...record, away, lastMs: Math.max(nowMs, record.lastMs) };
}

/**
 * Returns the reopened record if all of its names have gone down again soon. A single host that fails after a mass
 * outage does not reopen the whole group's record.
 */
function reopenForFlap(record: Outage, unrecorded: Map<string, Down>): Outage | undefined {
  const { names, away, times, lastMs } = record;
  if (away.length > 0 || !names.every((name) => unrecorded.has(name))) return undefined;
  const downAgain = names.flatMap((name) => unrecorded.get(name) ?? []);
  const { downMs, isStopped } = summarise(downAgain);
  if (downMs - lastMs > OUTAGE_LIMITS.flapMs) return undefined;
  const againMs = Math.max(downMs, lastMs + 1); // The new outage is always dated after the last return.
  return { ...record, away: names, isStopped, times: times + 1, downMs: againMs, lastMs: againMs };
}

/** Divides new outages into groups that each get one record. Clean stops never share a record with failures. */
function groupOutages(unrecorded: readonly Down[]): Down[][] {
  const { apart, namesPerRecord } = OUTAGE_LIMITS;
  const size = unrecorded.length <= apart ? 1 : namesPerRecord;
  const failures = unrecorded.filter(({ isStopped }) => !isStopped);
  const cleanStops = unrecorded.filter(({ isStopped }) => isStopped);
  const groups: Down[][] = [];
  for (const outages of [failures, cleanStops]) {
    outages.sort((a, b) => a.sinceMs - b.sinceMs);
    for (let start = 0; start < outages.length; start += size) groups.push(outages.slice(start, start + size));
  }
  return groups;
}

function newRecord(group: readonly Down[], key: string): Outage {
  const names = group.map(({ name }) => name).sort();
  const { downMs, isStopped } = summarise(group);
  return { key, names, away: names, isStopped, times: 1, firstMs: downMs, downMs, lastMs: downMs };
}

/** A group went down when its last member did, and has stopped cleanly only if every member has. */
function summarise(group: readonly Down[]): Pick<Outage, "downMs" | "isStopped"> {
  const downMs = Math.floor(Math.max(...group.map(({ sinceMs }) => sinceMs)));
  return { downMs, isStopped: group.every(({ isStopped }) => isStopped) };
}

/** Chooses the oldest unchanged records beyond the limit. Records are dropped only to make room for new ones. */
function keysToDrop(oldestFirst: readonly Outage[], changed: readonly Outage[], addedCount: number): string[] {
  const surplus = oldestFirst.length + addedCount - OUTAGE_LIMITS.kept;
  if (addedCount === 0 || surplus <= 0) return [];
  // A transaction may drop twice as many records as it may add, so a list that is over the limit shrinks back to it.
  const dropCount = Math.min(surplus, 2 * OUTAGE_LIMITS.recordsAtOnce);
  const unchanged = oldestFirst.filter(({ key }) => !changed.some((it) => it.key === key));
  return unchanged.slice(0, dropCount).map(({ key }) => key);
}

/**
 * Rate-limits the transactions that record outages. It is a token bucket that holds 20 writes, and regains one every 30
 * s. Instead of counting tokens, it stores when the bucket will be full again: each write moves that time 30 s further
 * away, and a token is left as long as it is at most 19 × 30 s away.
 */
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
