/**
 * Builds the timeline, a single chronological list of what has happened recently. It combines operators' actions,
 * outages of workers or regions, and the machine changes in the agent's history journal. A worker builds its region's
 * timeline, and a router merges those of all regions with its own events. Manual: ops/guide/operate/monitoring.md#what-changed-and-who-changed-it.
 */
import type { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { mergeTimelines, type Timeline, type TimelineEntry } from "@patina/endpoints";
import { duration } from "@patina/health";
import { type OutageKind, readOutages } from "@patina/database";
import { Slices } from "@patina/system";
import type { GlobalContext } from "../context.ts";
import type { HistoryJournal } from "./journal.ts";
import type { AskJournal } from "./recorder.ts";
import type { TimelineRange } from "./routes.ts";
import { AppBursts, outageEntries } from "./timeline-entries.ts";

/**
 * How many of the latest changes one request scans, in all and per step. A request has to scan because the journal has
 * no index by time. Such an index would slow every write.
 */
const CHANGES_READ = { max: 100_000, perStep: 2000 };
/** The timeout for all attempts at one region, so that a frozen region does not hold up the other regions' entries. */
const REGION_TIMEOUT_MS = 4000;

/** Builds a worker's timeline of its region. `ask` runs a function with access to the worker's journal. */
export async function regionTimeline(daemon: Daemon, ask: AskJournal, range: TimelineRange): Promise<Timeline> {
  const { name: cluster } = daemon.database.cluster;
  // If the journal fails, still return the operations and outages, which matter most at such a time.
  const apps = await ask(async (journal) => changedApps(cluster, journal, range)).catch((thrown: unknown) => ({
    gaps: [{ cluster, reason: messageOf(thrown) }],
  }));
  return mergeTimelines([operationsAndOutages(daemon, "worker", range), apps], range.limit);
}

/** Builds a router's timeline. A region that does not answer is listed under `missing`. */
export async function fleetTimeline(
  { daemon, agents, regions }: Pick<GlobalContext, "daemon" | "agents" | "regions">,
  range: TimelineRange,
): Promise<Timeline> {
  const query = { since: new Date(range.sinceMs).toISOString(), limit: range.limit };
  const signal = AbortSignal.timeout(REGION_TIMEOUT_MS);
  const reasonOf = (thrown: unknown): string =>
    signal.aborted ? `no answer within ${duration(REGION_TIMEOUT_MS)}` : messageOf(thrown);
  const request = async (client: PatinaClient): Promise<Timeline> =>
    client.call(API.getTimeline, { query, signal, timeoutMs: REGION_TIMEOUT_MS });
  const regionTimelines = regions()
    .toSorted()
    .map(async (cluster) =>
      agents
        // If an agent's timeline has gaps, another agent of the region is tried.
        .ask(cluster, request, ({ gaps }) => gaps.length === 0)
        .catch((thrown: unknown) => ({ missing: [{ cluster, reason: reasonOf(thrown) }] })),
    );
  return mergeTimelines(
    [...(await Promise.all(regionTimelines)), operationsAndOutages(daemon, "region", range)],
    range.limit,
  );
}

function operationsAndOutages(
  { database, events }: Daemon,
  kind: OutageKind,
  { sinceMs, limit }: TimelineRange,
): Partial<Timeline> {
  const { name: cluster } = database.cluster;
  // One extra entry shows whether the limit has cut the list short.
  const operations = events
    .list({ sinceMs, action: undefined, limit: limit + 1 })
    .map(({ at, action, subject, detail, outcome, by, user, reason }): TimelineEntry => {
      return { at, cluster, kind: "operation", action, subject, detail, outcome, by, user, reason };
    });
  const outages = readOutages((sql, params) => database.read(sql, params), kind)
    .filter(({ lastMs }) => lastMs >= sinceMs)
    .flatMap((outage) => outageEntries(cluster, kind, outage))
    .filter(({ at }) => Date.parse(at) >= sinceMs);
  return { entries: [...operations, ...outages] };
}

/**
 * Reads the journal from its newest change backwards, and summarises each burst of changes to an app, such as a
 * deployment, as one entry. `gaps` lists the reasons why entries may be missing.
 */
export async function changedApps(
  cluster: string,
  journal: HistoryJournal,
  { sinceMs, nowMs, limit }: TimelineRange,
  { max, perStep } = CHANGES_READ,
): Promise<Partial<Timeline>> {
  const slices = new Slices();
  const bursts = new AppBursts();
  const { first, last } = journal.sequence;
  const lowestSeq = Math.max(first, last - max + 1);
  let oldestInLastStepMs: number | undefined;
  // Keep scanning even after a change from before `sinceMs`. The journal is in order of arrival, but each change has
  // the time of its write. An old change that arrived late can therefore lie between recent changes.
  for (let end = last; end >= lowestSeq; end -= perStep) {
    const changes = journal.changesOfAllApps(sinceMs, Math.max(lowestSeq, end - perStep + 1), end);
    for (const change of changes) bursts.add(change);
    oldestInLastStepMs = changes.at(-1)?.at;
    await slices.yieldToRequests();
  }
  // The scan may have stopped at `max`. If its last step still found changes since `sinceMs`, the unread part may have
  // more, so the timeline is cut off at `cutOffMs`. Otherwise, `cutOffMs` is undefined.
  const hasUnreadChanges = lowestSeq > first;
  const cutOffMs = hasUnreadChanges ? oldestInLastStepMs : undefined;
  const reasons = whyIncomplete(journal, { sinceMs, nowMs }, cutOffMs, max);
  const entries = bursts.entries(cluster, limit, cutOffMs);
  const entriesBeyondLimit = Math.max(0, bursts.size - limit);
  return { entries, more: { app: entriesBeyondLimit }, gaps: reasons.map((reason) => ({ cluster, reason })) };
}

function whyIncomplete(
  journal: HistoryJournal,
  { sinceMs, nowMs }: Pick<TimelineRange, "sinceMs" | "nowMs">,
  cutOffMs: number | undefined,
  max: number,
): string[] {
  const ago = (ms: number): string => `${duration(nowMs - ms)} ago`;
  const gap = journal.gaps().findLast(({ to }) => to >= sinceMs);
  const reasons: string[] = [];
  if (cutOffMs !== undefined) reasons.push(`only its latest ${max} changes were read, back to ${ago(cutOffMs)}`);
  if (journal.completeSinceMs > sinceMs) reasons.push(`its history began ${ago(journal.completeSinceMs)}`);
  if (gap !== undefined) reasons.push(`its history has a gap of ${duration(gap.to - gap.from)}, until ${ago(gap.to)}`);
  return reasons;
}
