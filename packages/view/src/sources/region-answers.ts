/**
 * Turns what one region has sent about an app (a `RegionPart`, or "part") into its answer in a lookup: `here`,
 * `not-here` or `unreachable`. The router's connection (link) to the region caches each part in its `mirror`.
 *
 * An answer states how far out of date it may be. If fra's agent is 2 s behind its region, and the link lags by 0.3 s,
 * that age is 2.3 s. If fra stops responding, its last known machines are still served for a limited time.
 *
 * A region's generation increases when it is restored from a backup. The lookup's `Ask` has the current generation, so
 * a part with a lower one predates the restore.
 */
import type { Ask, RegionAnswer } from "@patina/placement";
import type { Link } from "../link/link.js";
import type { MirrorEntry } from "../link/mirror.js";
import type { Need } from "../app-snapshot.js";
import type { AnyPart, RegionPart } from "../wire/messages.js";

export type RegionLink = Link<RegionPart>;

/**
 * The number of machines in a part, which counts towards the memory limits. Undefined if the region does not have the
 * app.
 */
export function sizeOfRegionPart({ class: cls, machines }: RegionPart): number | undefined {
  return cls === null ? undefined : machines.length;
}

/**
 * Rows can be incomplete in two ways: the subscriber requested only some columns (`short`), or the region left out the
 * long values of a very large app (`shortened`). A caller that needs whole rows sees both cases as `shortened`. Neither
 * case matters to other callers, so the flag is removed for them.
 */
export function partFor(need: Need, part: RegionPart): RegionPart {
  if (need === "rows") return part.short === true ? { ...part, shortened: true } : part;
  const { shortened, ...unmarkedPart } = part;
  return shortened === undefined ? part : unmarkedPart;
}

/** The deadline when there is nothing to wait for. It has always passed. */
export const NOT_AWAITED = -Infinity;

/** If only short records have arrived so far, the time until which a caller waits for the whole rows. */
export function rowsAwaitedUntilMs(
  { part, rowsSinceMs = -Infinity }: Readonly<MirrorEntry<AnyPart>>,
  withinMs: number,
): number {
  return part?.short === true ? rowsSinceMs + withinMs : NOT_AWAITED;
}

/**
 * A part's age is the most by which it can be out of date. It is the sum of two delays: how far the responding agent is
 * behind its region (`behindMsOf`), and how far this end of the link is behind that agent (`linkMs`).
 */
export interface Ages {
  /**
   * The link's age. It is 0 for a response that the region gives now, and where the link's age is counted elsewhere.
   */
  readonly linkMs: number;
  /** The time since the part arrived, by which any age stated in it has grown. */
  readonly heldMs: number;
  /** How stale the responding agent's whole replica is. */
  readonly staleMs: number;
}

const STALE = "its agent may lack changes of its region";

export function agesOf(link: RegionLink, entry: Readonly<MirrorEntry<RegionPart>>, nowMs: number, linkMs = 0): Ages {
  return { linkMs, heldMs: nowMs - entry.atMs, staleMs: link.staleness.msAt(nowMs) };
}

/**
 * How far the responding agent may be behind its region. An agent states `age_ms` only while it has not caught up, so
 * only then does the time since the part's arrival count.
 */
function behindMsOf({ age_ms: ageMs = 0 }: RegionPart, { heldMs, staleMs }: Ages): number {
  return Math.max(staleMs, ageMs === 0 ? 0 : Math.ceil(ageMs + heldMs));
}

/** `waited` is set if the request awaited a write, and says whether that write belongs to this region. */
export function answerOf(region: string, part: RegionPart, ages: Ages, waited?: boolean): RegionAnswer {
  const { class: cls, generation } = part;
  const hasWaited = waited === undefined ? {} : { hasWaited: waited };
  const isStale = ages.staleMs > 0;
  // A null class means that the agent does not have the app.
  // A stale agent cannot prove that its region lacks the app.
  if (cls === null && isStale) return { region, outcome: "unreachable", reason: STALE };
  if (cls === null) return { region, outcome: "not-here", generation, ...hasWaited };
  const behindMs = behindMsOf(part, ages);
  const age = { ageMs: ages.linkMs + behindMs, isBehind: behindMs > 0, ...(isStale && { lack: STALE }) };
  return { region, outcome: "here", generation, ...machinesIn(part), ...age, ...hasWaited };
}

/** Returns a reason if the part is from a generation that a restore has since replaced. */
export function whyReplaced({ generation }: Ask, part: RegionPart | undefined): string | undefined {
  return part !== undefined && part.generation < generation
    ? `generation ${generation} has not answered yet`
    : undefined;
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
  const agentBehindRegionMs = behindMsOf(entry.part, agesOf(link, entry, retention.nowMs));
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
  return entry.part.generation < generation ? Math.min(untilMs, link.handoverEndMs(generation)) : untilMs;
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
