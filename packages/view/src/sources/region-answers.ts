/**
 * Builds one region's answer in the lookup of an app: `answerOf` if the region responds, and `unreachable` if it does
 * not. Both start from a _part_, which is the app's state in that region. Parts arrive over a connection (`link`) to
 * one of the region's agents, and are cached in `link.mirror`.
 */
import type { Ask, RegionAnswer } from "@patina/placement";
import type { Link } from "../link/link.js";
import type { MirrorEntry } from "../link/mirror.js";
import type { Need } from "../app-snapshot.js";
import type { AnyPart, RegionPart } from "../wire/messages.js";
import { agentLagMs, type Delays } from "./agent-lag.js";

export type RegionLink = Link<RegionPart>;
type CacheEntry = Readonly<MirrorEntry<RegionPart>>;

/** A deadline that has always passed, for when there is nothing to wait for. */
export const NOT_AWAITED = -Infinity;
const NOTHING_TO_KEEP = -Infinity;
const STALE_AGENT_REASON = "its agent may lack changes of its region";

// A region that responds.

/** A client can ask a lookup to wait for one of its writes. `hasAwaitedWrite` is undefined for all other lookups. */
export function answerOf(region: string, part: RegionPart, delays: Delays, hasAwaitedWrite?: boolean): RegionAnswer {
  const { generation } = part; // It increases each time the region is restored from a backup.
  const waitResult = hasAwaitedWrite === undefined ? {} : { hasWaited: hasAwaitedWrite };
  const isAgentStale = delays.staleMs > 0;
  if (isAppAbsent(part)) {
    // A stale agent cannot prove that its region lacks the app.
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
 * Collects the delays of a cached part: how far we are behind the agent (`linkMs`), how long the part has been in our
 * cache (`heldMs`), and how long the agent may have been missing its region's changes (`staleMs`).
 */
export function agesOf(link: RegionLink, entry: CacheEntry, nowMs: number, linkMs = 0): Delays {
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
  readonly need: Need;
  readonly nowMs: number;
  /** The age at which an unreachable region's machines are dropped. */
  readonly keepMs: number;
}

/** `ask` names the region and its current generation. The answer has the last known machines until they expire. */
export function unreachable(ask: Ask, reason: string, link: RegionLink, retention: RetentionOptions): RegionAnswer {
  const { app, need, nowMs } = retention;
  const withoutMachines = { region: ask.region, outcome: "unreachable", reason } as const;
  const entry = link.mirror.get(app);
  if (entry?.part === undefined) return withoutMachines;
  if (nowMs > keptUntilMs(ask, link, retention)) return withoutMachines;

  // The machines are as old as the agent's last confirmation, or older if the agent's own lag is greater.
  const sinceLastConfirmedMs = link.mirror.ageMs(entry, nowMs);
  const agentBehindRegionMs = agentLagMs(entry.part, agesOf(link, entry, nowMs));
  const ageMs = Math.max(sinceLastConfirmedMs, agentBehindRegionMs);
  const lastKnownMachines = machinesIn(partFor(need, entry.part));
  return { ...withoutMachines, last: { ...lastKnownMachines, ageMs } };
}

/** When an app's last known machines expire. */
export function keptUntilMs(ask: Ask, link: RegionLink, { app, nowMs, keepMs }: RetentionOptions): number {
  const entry = link.mirror.get(app);
  if (entry?.part === undefined || isAppAbsent(entry.part)) return NOTHING_TO_KEEP;
  const untilMs = nowMs + keepMs - link.mirror.ageMs(entry, nowMs);
  // Machines from before a restore last only for a short handover period.
  return predatesRestore(entry.part, ask) ? Math.min(untilMs, link.handoverEndMs(ask.generation)) : untilMs;
}

/** A region that has not sent the app since it was restored also counts as not responding. Returns that reason. */
export function whyReplaced(ask: Ask, part: RegionPart | undefined): string | undefined {
  const isReplaced = part !== undefined && predatesRestore(part, ask);
  return isReplaced ? `generation ${ask.generation} has not answered yet` : undefined;
}

function predatesRestore(part: RegionPart, { generation: currentGeneration }: Ask): boolean {
  return part.generation < currentGeneration;
}

// Parts with incomplete rows.

/**
 * Adjusts the warning `shortened`, which a region sets if it has left out long values of a very large app. A caller
 * that needs whole rows also gets that warning if columns are missing. Other callers never get it.
 */
export function partFor(need: Need, part: RegionPart): RegionPart {
  if (need === "rows") return hasOnlySomeColumns(part) ? { ...part, shortened: true } : part;
  const { shortened, ...withoutWarning } = part;
  return shortened === undefined ? part : withoutWarning;
}

/** If only some columns have arrived so far, the time until which a caller waits for the whole rows. */
export function rowsAwaitedUntilMs(entry: Readonly<MirrorEntry<AnyPart>>, withinMs: number): number {
  const wholeRowsRequestedAtMs = entry.rowsSinceMs;
  if (wholeRowsRequestedAtMs === undefined) return NOT_AWAITED;
  return hasOnlySomeColumns(entry.part) ? wholeRowsRequestedAtMs + withinMs : NOT_AWAITED;
}

/** True if we subscribed to only the columns that endpoint lists use. */
function hasOnlySomeColumns(part: AnyPart | undefined): boolean {
  return part?.short === true;
}
