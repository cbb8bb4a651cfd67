/**
 * Turns what one region has sent about an app (a `RegionPart`, or "part") into its answer in a lookup. `answerOf` does
 * this for a region that responds, and `unreachable` for one that does not. Parts arrive over the router's connection
 * (link) to one of the region's agents, and are cached in `link.mirror`.
 */
import type { Ask, RegionAnswer } from "@patina/placement";
import type { Link } from "../link/link.js";
import type { MirrorEntry } from "../link/mirror.js";
import type { Need } from "../app-snapshot.js";
import type { AnyPart, RegionPart } from "../wire/messages.js";

export type RegionLink = Link<RegionPart>;

/**
 * The delays by which a part can be out of date:
 *
 *   a write in the region ──staleMs──► the responding agent ──linkMs──► our cache
 */
export interface Ages {
  readonly staleMs: number;
  /** It is 0 for a response given just now, or if this delay is counted elsewhere. */
  readonly linkMs: number;
  /** How long the part has been in our cache. */
  readonly heldMs: number;
}

const STALE = "its agent may lack changes of its region";

export function agesOf(link: RegionLink, entry: Readonly<MirrorEntry<RegionPart>>, nowMs: number, linkMs = 0): Ages {
  return { linkMs, heldMs: nowMs - entry.atMs, staleMs: link.staleness.msAt(nowMs) };
}

/** `waited` is set if the request awaited a write, and says whether that write belongs to this region. */
export function answerOf(region: string, part: RegionPart, ages: Ages, waited?: boolean): RegionAnswer {
  const { generation } = part;
  const hasWaited = waited === undefined ? {} : { hasWaited: waited };
  const isStale = ages.staleMs > 0;
  const lacksApp = part.class === null; // Otherwise the class is `serving` or `standby`.
  // A stale agent cannot prove that its region lacks the app.
  if (lacksApp && isStale) return { region, outcome: "unreachable", reason: STALE };
  if (lacksApp) return { region, outcome: "not-here", generation, ...hasWaited };
  // If the agent is 2 s behind its region, and we are 0.3 s behind the agent, the answer's age is 2.3 s.
  const behindMs = agentLagMs(part, ages);
  const age = { ageMs: ages.linkMs + behindMs, isBehind: behindMs > 0, ...(isStale && { lack: STALE }) };
  return { region, outcome: "here", generation, ...machinesIn(part), ...age, ...hasWaited };
}

/** How far the responding agent may be behind its region. */
function agentLagMs({ age_ms: ageOnArrivalMs = 0 }: RegionPart, { heldMs, staleMs }: Ages): number {
  // An agent states `age_ms` only while it has not caught up. Otherwise the part does not age in the cache.
  const hadCaughtUp = ageOnArrivalMs === 0;
  const ageNowMs = hadCaughtUp ? 0 : Math.ceil(ageOnArrivalMs + heldMs);
  return Math.max(staleMs, ageNowMs);
}

export interface RetentionOptions {
  readonly app: string;
  readonly need: Need;
  readonly nowMs: number;
  /** The age at which an unreachable region's machines are dropped. */
  readonly keepMs: number;
}

/** The answer for a region that does not respond, with its last known machines for as long as they are kept. */
export function unreachable(ask: Ask, reason: string, link: RegionLink, retention: RetentionOptions): RegionAnswer {
  const answer = { region: ask.region, outcome: "unreachable", reason } as const;
  const entry = link.mirror.get(retention.app);
  if (entry?.part === undefined || retention.nowMs > keptUntilMs(ask, link, retention)) return answer;
  const sinceLastConfirmedMs = link.mirror.ageMs(entry, retention.nowMs);
  const agentBehindRegionMs = agentLagMs(entry.part, agesOf(link, entry, retention.nowMs));
  const ageMs = Math.max(sinceLastConfirmedMs, agentBehindRegionMs);
  return { ...answer, last: { ...machinesIn(partFor(retention.need, entry.part)), ageMs } };
}

/**
 * When an app's last known machines are dropped. After a restore, those of the old generation last only for a short
 * handover period.
 */
export function keptUntilMs({ generation }: Ask, link: RegionLink, { app, nowMs, keepMs }: RetentionOptions): number {
  const entry = link.mirror.get(app);
  if (entry?.part === undefined || entry.part.class === null) return -Infinity;
  const untilMs = nowMs + keepMs - link.mirror.ageMs(entry, nowMs);
  const predatesRestore = entry.part.generation < generation;
  return predatesRestore ? Math.min(untilMs, link.handoverEndMs(generation)) : untilMs;
}

/**
 * Adjusts the flag `shortened`, which warns that rows are incomplete. A region sets it if it has left out the long
 * values of a very large app. Only a caller that needs whole rows gets the warning.
 */
export function partFor(need: Need, part: RegionPart): RegionPart {
  if (need === "rows") {
    const lacksColumns = part.short === true; // The subscription has requested only some columns.
    return lacksColumns ? { ...part, shortened: true } : part;
  }
  const { shortened, ...withoutWarning } = part;
  return shortened === undefined ? part : withoutWarning;
}

/** The deadline when there is nothing to wait for. It has always passed. */
export const NOT_AWAITED = -Infinity;

/** If only some columns have arrived so far, the time until which a caller waits for the whole rows. */
export function rowsAwaitedUntilMs(
  { part, rowsSinceMs: wholeRowsRequestedAtMs = -Infinity }: Readonly<MirrorEntry<AnyPart>>,
  withinMs: number,
): number {
  return part?.short === true ? wholeRowsRequestedAtMs + withinMs : NOT_AWAITED;
}

/** A part's machines and the details about them, under the field names that a placement uses. */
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

/**
 * Returns a reason if the part predates a restore of its region from a backup. Each restore increases the region's
 * generation, and the lookup's request (`Ask`) has the current one.
 */
export function whyReplaced({ generation }: Ask, part: RegionPart | undefined): string | undefined {
  return part !== undefined && part.generation < generation
    ? `generation ${generation} has not answered yet`
    : undefined;
}

/**
 * The number of machines in a part, which counts towards the memory limits. Undefined if the region does not have the
 * app.
 */
export function sizeOfRegionPart({ class: cls, machines }: RegionPart): number | undefined {
  return cls === null ? undefined : machines.length;
}
