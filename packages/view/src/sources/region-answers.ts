/** Turns what a region has sent into the answer that a placement is merged from. */
import type { Ask, RegionAnswer } from "@patina/router";
import type { Link } from "../link/link.js";
import type { RegionPart } from "../link/messages.js";

export type RegionLink = Link<RegionPart>;

/** The machines of a part, for the limits of memory. Undefined if the region does not have the app. */
export function sizeOfRegionPart({ class: cls, machines }: RegionPart): number | undefined {
  return cls === null ? undefined : machines.length;
}

export function answerOf(region: string, part: RegionPart, ageMs: number, waited?: boolean): RegionAnswer {
  const { class: cls, generation, age_ms: behindMs = 0 } = part;
  const hasWaited = waited === undefined ? {} : { hasWaited: waited };
  if (cls === null) return { region, outcome: "not-here", generation, ...hasWaited };
  const age = { ageMs: ageMs + behindMs, isBehind: behindMs > 0 };
  return { region, outcome: "here", generation, ...machinesIn(part), ...age, ...hasWaited };
}

/** For a region that does not answer, with its last known machines unless they are older than `keepMs` or were rolled back. */
export function unreachable(
  { region, generation }: Ask,
  reason: string,
  link: RegionLink,
  { app, nowMs, keepMs }: { readonly app: string; readonly nowMs: number; readonly keepMs: number },
): RegionAnswer {
  const answer = { region, outcome: "unreachable", reason } as const;
  const held = link.mirror.get(app);
  if (held?.part === undefined || held.part.class === null || held.part.generation < generation) return answer;
  const silentMs = link.mirror.ageMs(held, nowMs);
  if (silentMs > keepMs) return answer;
  return { ...answer, last: { ...machinesIn(held.part), ageMs: silentMs + (held.part.age_ms ?? 0) } };
}

export function machinesIn({ machines, hosts, moves, out, left_out: leftOut }: RegionPart) {
  return {
    machines,
    ...(leftOut === undefined ? {} : { leftOut }),
    ...(hosts === undefined ? {} : { hosts }),
    ...(moves === undefined ? {} : { moves }),
    ...(out === undefined ? {} : { out }),
  };
}
