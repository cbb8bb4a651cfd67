/**
 * Decides what a cluster records about workers or regions that go down and return. It compares the records with the present, and remembers
 * nothing else, so any agent can take the work over.
 */

export interface Outage {
  readonly key: string;
  /** All that went down together. */
  readonly names: readonly string[];
  /** Those that have not returned. */
  readonly away: readonly string[];
  /** They said goodbye. */
  readonly isStopped: boolean;
  /** How often they went down. */
  readonly times: number;
  readonly firstMs: number;
  /** When they last went down. */
  readonly downMs: number;
  /** The latest return since, or `downMs`. */
  readonly lastMs: number;
}

export interface Down {
  readonly name: string;
  readonly sinceMs: number;
  readonly isStopped: boolean;
}

/** A name may be neither down nor up: an agent that has just started has not heard of everybody. */
export interface Sight {
  readonly down: readonly Down[];
  readonly isUp: (name: string) => boolean;
}

export const OUTAGE_LIMITS = {
  /** Of each kind. The one that changed longest ago is dropped. */
  kept: 500,
  /** More than so many at once share a record. */
  apart: 3,
  namesPerRecord: 200,
  /** In one transaction, of new records and of changed ones each. The rest waits for the next. */
  recordsAtOnce: 5,
  /** Those that go down again within this time of their return continue their record. */
  flapMs: 600_000,
  /** So many transactions may follow each other at once. Then there is one for each `writeEveryMs`, and it holds more. */
  writesAtOnce: 20,
  writeEveryMs: 30_000,
} as const;

export interface OutageWrites {
  readonly written: readonly Outage[];
  readonly dropped: readonly string[];
}

export function outageWrites(
  records: readonly Outage[],
  { down, isUp }: Sight,
  nowMs: number,
  newKey: () => string,
): OutageWrites {
  const { kept, recordsAtOnce } = OUTAGE_LIMITS;
  const oldestFirst = records.toSorted((a, b) => a.lastMs - b.lastMs);
  // The record of an earlier absence may have been dropped. Writing it again would drop the next, without end.
  const horizonMs = records.length < kept ? -Infinity : (oldestFirst[0]?.lastMs ?? 0);
  const recorded = new Set(records.flatMap(({ away }) => away));
  const fresh = new Map(
    down.flatMap((it) => (recorded.has(it.name) || it.sinceMs <= horizonMs ? [] : [[it.name, it]])),
  );
  const changed = oldestFirst
    .toReversed()
    .flatMap((record) => returned(record, isUp, nowMs) ?? flapped(record, fresh) ?? [])
    .slice(-recordsAtOnce);
  const begun = groupsOf([...fresh.values()])
    .slice(0, recordsAtOnce)
    .map((group) => begin(group, newKey()));
  const surplus = begun.length === 0 ? 0 : Math.min(records.length + begun.length - kept, 2 * recordsAtOnce);
  const dropped = oldestFirst.filter(({ key }) => !changed.some((it) => it.key === key)).slice(0, Math.max(0, surplus));
  return { written: [...changed, ...begun], dropped: dropped.map(({ key }) => key) };
}

function returned(record: Outage, isUp: Sight["isUp"], nowMs: number): Outage | undefined {
  const away = record.away.filter((name) => !isUp(name));
  return away.length === record.away.length ? undefined : { ...record, away, lastMs: Math.max(nowMs, record.lastMs) };
}

/** Takes the record's names out of `fresh`. One host that fails after a mass outage is no flap of all. */
function flapped(record: Outage, fresh: Map<string, Down>): Outage | undefined {
  const { names, away, times, lastMs } = record;
  if (away.length > 0 || !names.every((name) => fresh.has(name))) return undefined;
  const { downMs, isStopped } = begin(
    names.flatMap((name) => fresh.get(name) ?? []),
    record.key,
  );
  if (downMs - lastMs > OUTAGE_LIMITS.flapMs) return undefined;
  for (const name of names) fresh.delete(name);
  const againMs = Math.max(downMs, lastMs + 1);
  return { ...record, away: names, isStopped, times: times + 1, downMs: againMs, lastMs: againMs };
}

function groupsOf(fresh: readonly Down[]): Down[][] {
  const { apart, namesPerRecord } = OUTAGE_LIMITS;
  const size = fresh.length <= apart ? 1 : namesPerRecord;
  return [false, true].flatMap((isStopped) => {
    const alike = fresh.filter((it) => it.isStopped === isStopped).sort((a, b) => a.sinceMs - b.sinceMs);
    return Array.from({ length: Math.ceil(alike.length / size) }, (_, at) => alike.slice(at * size, (at + 1) * size));
  });
}

function begin(group: readonly Down[], key: string): Outage {
  const names = group.map(({ name }) => name).sort();
  const downMs = Math.floor(Math.max(...group.map(({ sinceMs }) => sinceMs)));
  const isStopped = group.every((it) => it.isStopped);
  return { key, names, away: names, isStopped, times: 1, firstMs: downMs, downMs, lastMs: downMs };
}

/** Lets a few transactions through at once, and then slows them down. */
export class OutagePace {
  /** When all of the allowance is back. */
  #restedMs = -Infinity;

  allows(nowMs: number): boolean {
    return this.#restedMs - nowMs <= (OUTAGE_LIMITS.writesAtOnce - 1) * OUTAGE_LIMITS.writeEveryMs;
  }

  spend(nowMs: number): void {
    this.#restedMs = Math.max(this.#restedMs, nowMs) + OUTAGE_LIMITS.writeEveryMs;
  }
}
