/**
 * Chooses the steps that `patina apps explain` prints under "What to do next", and returns them with the verdict:
 *
 * 1. A remedy for each kind of fault that keeps machines from getting traffic, such as ending a worker's drain.
 * 2. An undo for each suspect disruption. A disruption is a run of changes that removed endpoints or changed their
 *    addresses, and it is suspect if it is recent and unusual.
 * 3. If there is neither, one general step, such as checking the spelling of the app's name.
 *
 * A stored weight of zero is pointed out before these steps. It is not a fault, because it may mean "not set".
 */
import { printable } from "@patina/base";
import { WEIGHTS } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { ExplainFacts } from "./explain-facts.js";
import type { NextStep } from "./explain-undo-command.js";
import { disruptionIn } from "./explain-undo.js";
import { type Verdict, type MachineFault, NAMED_MAX, isOnUnreachableWorker, judgeApp } from "./explain-verdict.js";

export interface Advice extends Verdict {
  readonly next: readonly NextStep[];
}

const CHECK_FLEET: NextStep = { advice: "See which part of the fleet has failed.", command: "patina status" };

export function adviseOn(facts: ExplainFacts, nowMs: number, tag?: string): Advice {
  const faults = machineFaults(facts);
  const disruptions = facts.regions.flatMap((it) => disruptionIn(facts, it, nowMs) ?? []);
  const { state, summary } = judgeApp(facts, faults, disruptions, tag);

  const remedies = [...faults.map(remedyFor), ...removalSteps(facts)];
  const isRegionMissing = facts.verdict.missing.length > 0;
  if (isRegionMissing || state === "unknown") remedies.push(CHECK_FLEET);

  // If the app has no endpoints left, even an old or routine change is worth undoing. With a tag, the list may be empty
  // merely because no machine has that tag.
  const hasLostAllEndpoints = state === "empty" && tag === undefined;
  const undos = disruptions.filter(({ isSuspect }) => isSuspect || hasLostAllEndpoints).map(({ undo }) => undo);

  const next = [...withoutDuplicates(remedies).slice(0, NAMED_MAX), ...undos];
  if (next.length === 0) next.push(generalStep(facts, state));
  return { state, summary, next: [...zeroWeightSteps(facts), ...next] };
}

function zeroWeightSteps({ regions, endpoints }: ExplainFacts): NextStep[] {
  const idsByRegion = new Map(regions.map(({ region, says: report }) => [region, new Set(report?.zero_weights)]));
  const machines = endpoints.filter(({ region, id }) => idsByRegion.get(region)?.has(id) === true);
  if (machines.length === 0) return [];
  const names = machines.slice(0, NAMED_MAX).map(({ region, id }) => `${printable(id)} in ${region}`);
  const subject = names.join(", ") + (machines.length > NAMED_MAX ? " and others" : "");
  const remedy = `Write ${WEIGHTS.min} for the least traffic, or stop a machine to remove all its traffic.`;
  return [{ advice: `The stored weight of ${subject} is 0 or less, which counts as ${WEIGHTS.usual}. ${remedy}` }];
}

/** Collects the faults from the regions' reports. A machine that was stopped on purpose has no cause. */
function machineFaults({ regions, endpoints }: ExplainFacts): MachineFault[] {
  const faults: MachineFault[] = [];
  for (const { region, says: report } of regions) {
    for (const { id, cause, worker } of report?.not_passing_machines ?? []) {
      // A region's report ignores tags, but a lookup by tag keeps an unconfirmed machine that has no replacement.
      if (cause === "unconfirmed" && endpoints.some((it) => it.region === region && it.id === id)) continue;
      if (cause !== undefined && cause !== "passing") faults.push({ region, cause, worker });
    }
  }
  return faults;
}

function removalSteps(facts: ExplainFacts): NextStep[] {
  return facts.endpoints
    .filter((it) => isOnUnreachableWorker(facts, it))
    .map(({ region, worker = "" }) => ({
      advice: `If ${printable(worker)} is permanently gone, remove it to take its machines out of the list. Preview that first.`,
      command: `patina workers remove ${shellWord(worker)} --region ${region} --dry-run`,
    }));
}

function remedyFor({ region, cause, worker }: MachineFault): NextStep {
  const endDrain = "End the drain if it is no longer needed. `patina status` shows who ordered it and why.";
  if (cause === "region-drained") return { advice: endDrain, command: `patina region resume --region ${region}` };
  if (cause === "drained" && worker !== undefined)
    return { advice: endDrain, command: `patina workers resume ${shellWord(worker)} --region ${region}` };
  if (cause === "registrar-down")
    return { ...CHECK_FLEET, advice: "Start the registrar or scheduler that this command names." };
  if (cause === "failed-check")
    return { advice: "Fix the service or its health check. Traffic returns as soon as the check passes." };
  if (cause === "invalid-address") return { advice: "Write each machine's address as HOST or HOST:PORT." };
  return CHECK_FLEET;
}

function withoutDuplicates(steps: readonly NextStep[]): NextStep[] {
  const byCommand = new Map(steps.map((it) => [it.command ?? it.advice, it]));
  return [...byCommand.values()];
}

function generalStep({ app }: ExplainFacts, state: Advice["state"]): NextStep {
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
