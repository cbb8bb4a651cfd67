/**
 * A lookup of the app `web` merges one answer from each region. This file builds those answers: `here` with `web`'s
 * machines, `not-here`, or `unreachable`. If fra is unreachable, its machines may still be running, so for a while its
 * answer includes the last known ones.
 *
 * The input is a "part", which is the app's state in the region. One of the region's agents sends parts over a
 * connection (`link`), and `link.mirror` caches them.
 */
import type { PlannedRequest, RegionAnswer } from "@patina/placement";
import type { Link } from "../link/link.js";
import type { MirrorEntry } from "../link/mirror.js";
import type { DetailLevel } from "../app-snapshot.js";
import type { AnyPart, RegionPart } from "../wire/messages.js";
import { agentLagMs, type Delays } from "./agent-lag.js";

export type RegionLink = Link<RegionPart>;
type CacheEntry = Readonly<MirrorEntry<RegionPart>>;

/** A deadline that has always passed, for when there is nothing to wait for. */
export const NOT_AWAITED = -Infinity;
const NOTHING_TO_KEEP = -Infinity;
const STALE_AGENT_REASON = "its agent may lack changes of its region";

// A region that responds.

/**
 * Returns the answer of a region that has sent `part`. It is `here` or `not-here`, except that an agent which may lack
 * changes (a stale agent) cannot prove an app absent, so its `not-here` becomes `unreachable`. If the client asked the
 * lookup to wait for a write, `hasAwaitedWrite` says whether this region has the write.
 */
export function liveAnswer(region: string, part: RegionPart, delays: Delays, hasAwaitedWrite?: boolean): RegionAnswer {
  const { generation } = part; // It increases each time the region is restored from a backup.
  const waitResult = hasAwaitedWrite === undefined ? {} : { hasWaited: hasAwaitedWrite };
  const isAgentStale = delays.staleMs > 0;
  if (isAppAbsent(part)) {
    if (isAgentStale) return { region, outcome: "unreachable", reason: STALE_AGENT_REASON };
    return { region, outcome: "not-here", generation, ...waitResult };
  }
  // If the agent is 2 s behind its region, and we are 0.3 s behind the agent, the answer's age is 2.3 s.
  const agentBehindRegionMs = agentLagMs(part, delays);
  const age = { ageMs: delays.linkMs + agentBehindRegionMs, isBehind: agentBehindRegionMs > 0 };
  const warning = isAgentStale ? { lack: STALE_AGENT_REASON } : undefined; // Says why machines may be missing.
  return { region, outcome: "here", generation, ...machinesIn(part), ...age, ...warning, ...waitResult };
}

/**
 * Returns the delays from which a cached part's age is computed:
 * - `linkMs`: how far we are behind the agent.
 * - `heldMs`: how long the part has been in our cache.
 * - `staleMs`: how long the agent may have been missing its region's changes.
 */
export function delaysOf(link: RegionLink, entry: CacheEntry, nowMs: number, linkMs = 0): Delays {
  return { linkMs, heldMs: nowMs - entry.atMs, staleMs: link.staleness.msAt(nowMs) };
}

/** A part's `class` is `serving` or `standby`, or null if the region does not have the app. */
function isAppAbsent(part: RegionPart): boolean {
  return part.class === null;
}

/** Copies a part's machines and their optional details unchanged, apart from converting the names to camel case. */
export function machinesIn({
  machines,
  hosts,
  moves,
  out,
  left_out: leftOut,
  shortened,
  late_workers: lateWorkers,
}: RegionPart) {
  return {
    machines,
    ...(leftOut === undefined ? {} : { leftOut }),
    ...(shortened === undefined ? {} : { shortened }),
    ...(hosts === undefined ? {} : { hosts }),
    ...(moves === undefined ? {} : { moves }),
    ...(out === undefined ? {} : { out }),
    ...(lateWorkers === undefined ? {} : { lateWorkers }),
  };
}

/** The number of machines in a part, which counts towards the memory limits. */
export function sizeOfRegionPart(part: RegionPart): number | undefined {
  return isAppAbsent(part) ? undefined : part.machines.length;
}

// A region that does not respond.

export interface RetentionOptions {
  readonly app: string;
  /** `rows` if the caller needs every column. */
  readonly need: DetailLevel;
  readonly nowMs: number;
  /** The age at which an unreachable region's machines are dropped. */
  readonly keepMs: number;
}

/**
 * Returns the answer for a region that does not respond. The answer includes the region's last known machines, unless
 * they have expired. `ask` names the region and its current generation.
 */
export function unreachableAnswer(
  ask: PlannedRequest,
  reason: string,
  link: RegionLink,
  retention: RetentionOptions,
): RegionAnswer {
  const { app, need, nowMs } = retention;
  const withoutMachines = { region: ask.region, outcome: "unreachable", reason } as const;
  const entry = link.mirror.get(app);
  if (entry?.part === undefined) return withoutMachines;
  if (nowMs > lastKnownExpiryMs(ask, link, retention)) return withoutMachines;

  // The machines are as old as the agent's last confirmation, or older if the agent's own lag is greater.
  const sinceLastConfirmedMs = link.mirror.ageMs(entry, nowMs);
  const agentBehindRegionMs = agentLagMs(entry.part, delaysOf(link, entry, nowMs));
  const ageMs = Math.max(sinceLastConfirmedMs, agentBehindRegionMs);
  const lastKnownMachines = machinesIn(flagIncompleteRows(need, entry.part));
  return { ...withoutMachines, last: { ...lastKnownMachines, ageMs } };
}

export function lastKnownExpiryMs(
  ask: PlannedRequest,
  link: RegionLink,
  { app, nowMs, keepMs }: RetentionOptions,
): number {
  const entry = link.mirror.get(app);
  if (entry?.part === undefined || isAppAbsent(entry.part)) return NOTHING_TO_KEEP;
  const untilMs = nowMs + keepMs - link.mirror.ageMs(entry, nowMs);
  // Machines from before a restore last only for a short handover period.
  return predatesRestore(entry.part, ask) ? Math.min(untilMs, link.handoverEndMs(ask.generation)) : untilMs;
}

/** Returns a reason to treat the region as unreachable if the cached part predates the region's latest restore. */
export function whyOutdatedByRestore(ask: PlannedRequest, part: RegionPart | undefined): string | undefined {
  const isOutdated = part !== undefined && predatesRestore(part, ask);
  return isOutdated ? `generation ${ask.generation} has not answered yet` : undefined;
}

function predatesRestore(part: RegionPart, { generation: currentGeneration }: PlannedRequest): boolean {
  return part.generation < currentGeneration;
}

// Parts with incomplete rows.

/**
 * Returns the part with the warning `shortened` set only if the caller needs whole rows, and the rows are incomplete.
 * Rows can be incomplete in two ways:
 * - The region has left out the long values of a very large app. The part then arrives with the warning.
 * - We have subscribed to only some columns. The warning is then added here.
 */
export function flagIncompleteRows(need: DetailLevel, part: RegionPart): RegionPart {
  if (need === "rows") return hasOnlySomeColumns(part) ? { ...part, shortened: true } : part;
  const { shortened, ...withoutWarning } = part;
  return shortened === undefined ? part : withoutWarning;
}

/** Returns the deadline for whole rows that we have requested but not yet received. Otherwise `NOT_AWAITED`. */
export function rowsAwaitedUntilMs(entry: Readonly<MirrorEntry<AnyPart>>, withinMs: number): number {
  const wholeRowsRequestedAtMs = entry.rowsSinceMs;
  if (wholeRowsRequestedAtMs === undefined) return NOT_AWAITED;
  return hasOnlySomeColumns(entry.part) ? wholeRowsRequestedAtMs + withinMs : NOT_AWAITED;
}

/** True if we subscribed to only the columns that endpoint lists use. */
function hasOnlySomeColumns(part: AnyPart | undefined): boolean {
  return part?.short === true;
}
