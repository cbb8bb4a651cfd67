/** Turns what a region has sent into the answer that a placement is merged from. */
import type { Ask, RegionAnswer } from "@patina/placement";
import type { Link } from "../link/link.js";
import type { Held } from "../link/mirror.js";
import type { Need } from "../seen.js";
import type { AnyPart, RegionPart } from "../wire/messages.js";

export type RegionLink = Link<RegionPart>;

/** The machines of a part, for the limits of memory. Undefined if the region does not have the app. */
export function sizeOfRegionPart({ class: cls, machines }: RegionPart): number | undefined {
  return cls === null ? undefined : machines.length;
}

/** The part as a caller with this need gets it. Only rows can be too short. */
export function partFor(need: Need, part: RegionPart): RegionPart {
  if (need === "rows") return part.short === true ? { ...part, shortened: true } : part;
  const { shortened, ...enough } = part;
  return shortened === undefined ? part : enough;
}

/** Until when a caller of rows waits for them, although short records are here. */
export function rowsAwaitedUntilMs(
  { part, rowsSinceMs = -Infinity }: Readonly<Held<AnyPart>>,
  withinMs: number,
): number {
  return part?.short === true ? rowsSinceMs + withinMs : -Infinity;
}

/** How old a part is on its way from the region's writers. */
export interface Ages {
  /** Of the link. It is 0 for an answer that the region gives now, and while the link's own age is counted elsewhere. */
  readonly linkMs: number;
  /** Since the part arrived, which is how much the age in it has grown. */
  readonly heldMs: number;
  /** Of the answering agent's copy as a whole. */
  readonly staleMs: number;
}

const STALE = "its agent may lack changes of its region";

export function agesOf(link: RegionLink, held: Readonly<Held<RegionPart>>, nowMs: number, linkMs = 0): Ages {
  return { linkMs, heldMs: nowMs - held.atMs, staleMs: link.staleness.msAt(nowMs) };
}

function behindMsOf({ age_ms: ageMs = 0 }: RegionPart, { heldMs, staleMs }: Ages): number {
  return Math.max(staleMs, ageMs === 0 ? 0 : Math.ceil(ageMs + heldMs));
}

export function answerOf(region: string, part: RegionPart, ages: Ages, waited?: boolean): RegionAnswer {
  const { class: cls, generation } = part;
  const hasWaited = waited === undefined ? {} : { hasWaited: waited };
  const isStale = ages.staleMs > 0;
  if (cls === null && isStale) return { region, outcome: "unreachable", reason: STALE };
  if (cls === null) return { region, outcome: "not-here", generation, ...hasWaited };
  const behindMs = behindMsOf(part, ages);
  const age = { ageMs: ages.linkMs + behindMs, isBehind: behindMs > 0, ...(isStale && { lack: STALE }) };
  return { region, outcome: "here", generation, ...machinesIn(part), ...age, ...hasWaited };
}

/** Why a part is not the region's answer; undefined if it is of the generation that was asked for. */
export function whyReplaced({ generation }: Ask, part: RegionPart | undefined): string | undefined {
  return part !== undefined && part.generation < generation
    ? `generation ${generation} has not answered yet`
    : undefined;
}

export interface Keeping {
  readonly app: string;
  readonly need: Need;
  readonly nowMs: number;
  /** The age at which a silent region loses its machines. */
  readonly keepMs: number;
}

/** For a region that does not answer, with its last known machines while they are kept. */
export function unreachable(ask: Ask, reason: string, link: RegionLink, keeping: Keeping): RegionAnswer {
  const answer = { region: ask.region, outcome: "unreachable", reason } as const;
  const held = link.mirror.get(keeping.app);
  if (held?.part === undefined || keeping.nowMs > keptUntilMs(ask, link, keeping)) return answer;
  const ageMs = Math.max(
    link.mirror.ageMs(held, keeping.nowMs),
    behindMsOf(held.part, agesOf(link, held, keeping.nowMs)),
  );
  return { ...answer, last: { ...machinesIn(partFor(keeping.need, held.part)), ageMs } };
}

/** The last moment of an app's last known machines. Those of a replaced generation last only for the handover. */
export function keptUntilMs({ generation }: Ask, link: RegionLink, { app, nowMs, keepMs }: Keeping): number {
  const held = link.mirror.get(app);
  if (held?.part === undefined || held.part.class === null) return -Infinity;
  const untilMs = nowMs + keepMs - link.mirror.ageMs(held, nowMs);
  return held.part.generation < generation ? Math.min(untilMs, link.handoverEndMs(generation)) : untilMs;
}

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
