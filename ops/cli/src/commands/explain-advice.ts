/**
 * Draws the conclusions for `patina apps explain` from the facts that `explain-facts.ts` has gathered. It produces the
 * verdict at the top of the output, such as "web is down", and the next steps at the bottom. In the facts, a region's
 * `says` field is its own report on the app, and is null if the region did not respond.
 */
import { printable } from "@patina/base";
import { REASON_TEXTS } from "@patina/endpoints";
import { causeText, count, shellWord } from "@patina/health";
import type { Explained } from "./explain-facts.js";
import { type Disruption, disruptionIn, type NextStep } from "./explain-undo.js";

export interface Advice {
  readonly state: "up" | "degraded" | "down" | "empty" | "absent" | "unknown";
  readonly summary: string;
  readonly next: readonly NextStep[];
}

const NAMED_MAX = 3;
/** Maps a reason's text back to its code, because agents of 0.4.0 send only the text. */
const CAUSE_BY_TEXT = new Map(Object.entries(REASON_TEXTS).map(([cause, text]) => [text, cause]));

export function adviseOn(facts: Explained, nowMs: number, tag?: string): Advice {
  const causes = causesOf(facts);
  const disruptions = facts.regions.flatMap((it) => disruptionIn(facts, it, nowMs) ?? []);
  const [state, summary] = verdictOf(facts, causes, disruptions, tag);
  // If the app has no endpoints left, even an old or routine change is worth undoing. With a tag, the list may be empty
  // merely because no machine has that tag.
  const suspects = disruptions.filter(({ isSuspect }) => isSuspect || (state === "empty" && tag === undefined));
  const remedies = causes.map(remedyFor);
  if (facts.verdict.missing.length > 0 || state === "unknown") remedies.push(CHECK_FLEET);
  const distinct = new Map(remedies.map((it) => [it.command ?? it.advice, it]));
  const next = [...[...distinct.values()].slice(0, NAMED_MAX), ...suspects.map(({ undo }) => undo)];
  return { state, summary, next: next.length > 0 ? next : [generalStep(facts, state)] };
}

/** Whether the region did not respond, in which case only its last known machines are available. */
export function isUnreachableRegion({ regions }: Explained, name: string): boolean {
  return regions.some(({ region, says }) => region === name && says === null);
}

/** Returns the cause for each machine that should be serving traffic but is not. */
function causesOf({ regions }: Explained) {
  return regions.flatMap(({ region, says }) =>
    (says?.not_passing_machines ?? []).flatMap(({ why, cause = CAUSE_BY_TEXT.get(why), worker }) =>
      cause === undefined || cause === "passing" ? [] : { region, cause, worker },
    ),
  );
}

/** Returns the app's state and a sentence that describes it. The first case that applies wins. */
function verdictOf(
  facts: Explained,
  causes: ReturnType<typeof causesOf>,
  disruptions: readonly Disruption[],
  tag: string | undefined,
): readonly [Advice["state"], string] {
  const { endpoints, verdict, regions } = facts;
  const app = printable(facts.app);
  const healthy = endpoints.filter((it) => it.health === "passing" && !isUnreachableRegion(facts, it.region));
  const unreachable = [...endpoints, ...verdict.missing].filter((it) => isUnreachableRegion(facts, it.region));
  const why = listed(
    [
      ...unreachable.map(({ region }) => `${region} does not answer`),
      ...causes.map(({ region, cause }) => `in ${region}, ${causeText(cause)}`),
    ],
    "; ",
  );
  const because = why === "" ? "" : ` (${why})`;
  if (healthy.length > 0) {
    const endpointSummary = `${count(healthy.length, "endpoint")} in ${listed(healthy.map(({ region }) => region))}`;
    // The app is degraded only if a region with a fault has no healthy endpoint left.
    const hasLostRegion = [...unreachable, ...causes].some(({ region }) => !healthy.some((it) => it.region === region));
    if (hasLostRegion) return ["degraded", `${app} is degraded${because}. It still has ${endpointSummary}.`];
    return ["up", `${app} has ${endpointSummary}.${why === "" ? "" : ` Other machines get no traffic${because}.`}`];
  }
  // None of these endpoints is healthy. They are still returned because their machines may be running.
  if (endpoints.length > 0) {
    const returned = `Lookups return ${count(endpoints.length, "last known endpoint")}, which may still be running`;
    return ["down", `${app} may be down${because}. ${returned}.`];
  }
  if (tag !== undefined && verdict.result === "found")
    return ["empty", `${app} has no endpoints with the tag ${printable(tag)}${because}.`];
  if (causes.length > 0) return ["down", `${app} is down${because}. Lookups return no endpoints.`];
  const reports = regions.flatMap(({ says }) => says ?? []);
  // If a region reports healthy machines that the lookup did not find, the fault lies between that region and the
  // router.
  const usable = reports.filter((it) => it.class === "serving" && it.machines > (it.not_passing ?? 0));
  if (usable.length > 0 && verdict.result !== "found") {
    const where = listed(usable.map(({ region }) => region));
    return ["unknown", `${app} runs in ${where}, but lookups from other regions do not find it.`];
  }
  const changes = disruptions.map(({ text }) => text);
  if (changes.length > 0)
    return ["empty", `${app} has no ${why === "" ? "" : "known "}endpoints${because}: ${listed(changes, "; ")}.`];
  if (verdict.result === "unknown" || why !== "") return ["unknown", `Patina cannot tell where ${app} runs${because}.`];
  if (reports.some(({ machines }) => machines > 0))
    return ["empty", `${app} has machines, but none of them is an endpoint.`];
  return ["absent", `No region has an app named ${app}.`];
}

const CHECK_FLEET: NextStep = { advice: "See which part of the fleet has failed.", command: "patina status" };

function remedyFor({ region, cause, worker }: ReturnType<typeof causesOf>[number]): NextStep {
  const origin = "`patina status` shows who ordered it and why.";
  if (cause === "region-drained")
    return {
      advice: `End the drain if it is no longer needed. ${origin}`,
      command: `patina region resume --region ${region}`,
    };
  if (cause === "drained" && worker !== undefined) {
    const command = `patina workers resume ${shellWord(worker)} --region ${region}`;
    return { advice: `End the drain if it is no longer needed. ${origin}`, command };
  }
  if (cause === "registrar-down")
    return { ...CHECK_FLEET, advice: "Start the registrar or scheduler that this command names." };
  if (cause === "failed-check")
    return { advice: "Fix the service or its health check. Traffic returns as soon as the check passes." };
  return cause === "invalid-address" ? { advice: "Write each machine's address as HOST or HOST:PORT." } : CHECK_FLEET;
}

function generalStep({ app }: Explained, state: Advice["state"]): NextStep {
  if (state === "absent")
    return { advice: "Check the spelling. App names are case-sensitive.", command: "patina apps list" };
  const command = `patina apps history --since 7d ${app.startsWith("-") ? "-- " : ""}${shellWord(app)}`;
  if (state === "up")
    return {
      advice:
        "Patina sees no fault. If requests fail, test the addresses above, and roll back the deploy that set them.",
      command,
    };
  return { advice: "Only started machines with an address get traffic. Start one, or review the changes.", command };
}

function listed(texts: readonly string[], separator = ", "): string {
  const distinct = [...new Set(texts)];
  const more = distinct.length - NAMED_MAX;
  return [...distinct.slice(0, NAMED_MAX), ...(more > 0 ? [`and ${more} more`] : [])].join(separator);
}
