/**
 * Builds one region's entry (`PlacedRegion`) in the result of a router's lookup. There is one function for each place
 * that the data can come from. `ask` is the planned request, with what the router knew about the region beforehand:
 *
 * - `class` is `serving` if the global index knows of a started machine there, and otherwise `standby`.
 * - `grade` is `fresh`, `stale` or `expired`, by the age of the region's last heartbeat.
 */
import { failoverFields } from "./failover-fields.js";
import type { PlannedRequest, Plan } from "./lookup-plan.js";
import type { LastAnswer, PlacedRegion, RegionAnswer, RegionDetails } from "./placement.js";

export type AnswerWithMachines = Extract<RegionAnswer, { outcome: "here" }>;

export const BEHIND = "its agents are still catching up";

export function entryFromAnswer(plan: Plan, ask: PlannedRequest, answer: AnswerWithMachines): PlacedRegion {
  const { region, machines, ageMs, isBehind = false } = answer;
  return {
    region,
    class: ask.class,
    ageMs,
    ...freshnessFields(ageMs, isBehind),
    instances: machines,
    ...presentDetails(answer),
    ...failoverFields(ask, plan),
  };
}

/** Lists the last known machines of an unreachable region. The source `kept` means "cached". */
export function entryFromCache(plan: Plan, ask: PlannedRequest, last: LastAnswer, note: string): PlacedRegion {
  return {
    region: ask.region,
    class: ask.class,
    grade: ask.grade,
    ageMs: last.ageMs,
    source: "kept",
    instances: last.machines,
    ...presentDetails(last),
    ...failoverFields(ask, plan),
    note,
  };
}

/** The index only says that the region has the app, so this entry has no machines. */
export function entryFromIndex(plan: Plan, ask: PlannedRequest, ageMs: number, note: string): PlacedRegion {
  const { region, grade } = ask;
  return { region, class: ask.class, grade, ageMs, source: "index", instances: [], note, ...failoverFields(ask, plan) };
}

/** An agent that is behind gives a stale answer. Otherwise, age 0 is live, and any older answer counts as cached. */
function freshnessFields(ageMs: number, isBehind: boolean): Pick<PlacedRegion, "grade" | "source" | "note"> {
  if (isBehind) return { grade: "stale", source: "region", note: BEHIND };
  return ageMs === 0 ? { grade: "live", source: "region" } : { grade: "fresh", source: "kept" };
}

/** Copies the optional fields that are set, so that the result has no undefined keys. */
function presentDetails({ hosts, moves, out, leftOut = 0, shortened, lateWorkers }: RegionDetails): RegionDetails {
  return {
    ...(hosts && { hosts }), // The workers that are down.
    ...(moves && { moves }), // The machines that are moving between regions.
    ...(out && { out }), // What is out of service, such as drained workers.
    ...(lateWorkers && { lateWorkers }), // The workers whose machines may be out of date.
    ...(leftOut > 0 && { leftOut }),
    ...(shortened && { shortened }),
  };
}
