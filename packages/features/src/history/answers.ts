/**
 * Builds the responses of a worker's history routes: an app's changes within a time range, and its machines at a past
 * moment. Both come from the journal, the agent's local record of machine changes. Each response also states its
 * coverage: when the journal begins, and the gaps in which the agent was not recording.
 */
import { changeBetween, type History, type HistoryCoverage, type PastMachines } from "@patina/endpoints";
import { Slices } from "@patina/system";
import type { HistoryJournal } from "./journal.ts";
import type { HistoryRange } from "./routes.ts";

/** A response with more machines is truncated, and has `more` set. */
const MACHINES_MAX = 10_000;
const UNDONE_PER_STEP = 2000;
/** A position beyond the newest change. The journal orders changes by time (`at`), then by sequence number (`seq`). */
const AFTER_ALL_CHANGES = { at: Infinity, seq: Infinity };

const iso = (ms: number): string => new Date(ms).toISOString();

/** Lists an app's changes from `sinceMs` to `untilMs`, newest first. */
export function changesIn(
  journal: HistoryJournal,
  region: string,
  app: string,
  { sinceMs, untilMs, limit }: HistoryRange,
): History {
  // The upper bound is exclusive, so `seq: Infinity` is needed to include the changes at `untilMs` itself. One extra
  // change is read to find out whether there are more than `limit`.
  const entries = journal.changes(app, sinceMs, { at: untilMs, seq: Infinity }, limit + 1);
  const changes = entries
    .slice(0, limit)
    .map(({ at, id, from, to }) => ({ at: iso(at), region, id, change: changeBetween(from, to), from, to }));
  return {
    changes,
    regions: [coverageOf(journal, region, sinceMs, untilMs)],
    missing: [],
    more: entries.length > limit,
  };
}

/** Reconstructs an app's machines at `atMs`, by starting from the current machines and undoing every later change. */
export async function machinesAt(
  journal: HistoryJournal,
  region: string,
  app: string,
  atMs: number,
): Promise<PastMachines> {
  const slices = new Slices();
  // Each machine's current state is in its field `to`.
  const currentMachines = journal.currentMachines(app, MACHINES_MAX + 1);
  const states = new Map(currentMachines.map(({ table, id, to }) => [`${table} ${id}`, { id, state: to }]));
  // Undo the changes, newest first, by restoring the state before each change (`from`). A state of null means that the
  // machine did not exist. Other work can run between two pages of changes.
  let end = AFTER_ALL_CHANGES;
  for (;;) {
    const entries = journal.changes(app, atMs + 1, end, UNDONE_PER_STEP);
    for (const { table, id, from } of entries) states.set(`${table} ${id}`, { id, state: from });
    if (entries.length < UNDONE_PER_STEP) break;
    end = entries.at(-1) ?? end;
    await slices.yieldToRequests();
  }
  const coverage = coverageOf(journal, region, atMs, atMs);
  if (atMs < journal.completeSinceMs) {
    const missing = [{ region, reason: `its history begins at ${coverage.complete_since}` }];
    return { at: iso(atMs), complete: false, machines: [], regions: [], missing, more: false };
  }
  // Weights are left out, because they are unknown for any period that an earlier release recorded.
  const existing = [...states.values()].flatMap(({ id, state }) => {
    if (state === null) return [];
    const { weight: _weight, ...machine } = state;
    return [{ region, id, ...machine }];
  });
  const more = Math.max(currentMachines.length, existing.length) > MACHINES_MAX;
  const machines = existing.sort((a, b) => (a.id < b.id ? -1 : 1)).slice(0, MACHINES_MAX);
  return {
    at: iso(atMs),
    complete: !more && coverage.gaps.length === 0,
    machines,
    regions: [coverage],
    missing: [],
    more,
  };
}

function coverageOf(journal: HistoryJournal, region: string, sinceMs: number, untilMs: number): HistoryCoverage {
  const gaps = journal.gaps().filter(({ from, to }) => to >= sinceMs && from <= untilMs);
  return {
    region,
    complete_since: iso(journal.completeSinceMs),
    gaps: gaps.map(({ from, to }) => ({ from: iso(from), to: iso(to) })),
  };
}
