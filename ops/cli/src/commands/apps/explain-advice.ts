/**
 * Chooses the steps that `patina apps explain` prints under "What to do next", and returns them with the verdict:
 *
 * 1. A remedy for each kind of fault that keeps machines from getting traffic, such as ending a worker's drain.
 * 2. An undo for each suspect disruption.
 * 3. If there is neither, one general step, such as checking the spelling of the app's name.
 *
 * A stored weight of zero is pointed out before these steps. It is not a fault, because it may mean "not set".
 */
import { printable } from "@patina/base";
import { type ContainerLabel, DEPLOY_PAUSE_MS, type Endpoint, WEIGHTS } from "@patina/endpoints";
import { causeText, count, shellWord } from "@patina/health";
import { descriptionOf, type ExplainFacts, type LocalLookup } from "./explain-facts.ts";
import { type Disruption, disruptionIn, type NextStep, RECENT_MS } from "./explain-undo.ts";

export interface Advice extends Verdict {
  readonly next: readonly NextStep[];
}

const CHECK_FLEET: NextStep = { advice: "See which part of the fleet has failed.", command: "patina status" };
const CHECK_RULE: NextStep = { advice: "See which clusters or agents lack the rule.", command: "patina status" };

export function adviseOn(facts: ExplainFacts, nowMs: number, tag?: string): Advice {
  const { state, summary, next } =
    facts.local === undefined ? diagnose(facts, nowMs, tag) : diagnoseLocalApp(facts, facts.local, nowMs, tag);
  return {
    state,
    summary,
    next: [...zeroWeightSteps(facts), ...(next.length > 0 ? next : [generalStep(facts, state)])],
  };
}

const WORST_FIRST: readonly Verdict["state"][] = ["down", "empty", "unknown", "degraded", "up", "absent"];

/** Judges a local app in each region by itself, and gives each region a line, beginning with the worst. */
function diagnoseLocalApp(
  facts: ExplainFacts,
  lookups: readonly LocalLookup[],
  nowMs: number,
  tag: string | undefined,
): Advice {
  const app = printable(facts.app);
  // A region that the app has left long ago is no part of the current trouble.
  const isCurrent = ({ region }: LocalLookup): boolean =>
    !facts.regions.some((it) => it.region === region && it.says?.machines === 0) ||
    facts.history.changes.some((it) => it.region === region && nowMs - Date.parse(it.at) <= RECENT_MS);
  const current = (lookups.some(isCurrent) ? lookups.filter(isCurrent) : lookups).map((it) =>
    diagnoseInRegion(facts, it, nowMs, tag),
  );
  const parts = current.toSorted((a, b) => WORST_FIRST.indexOf(a.state) - WORST_FIRST.indexOf(b.state));
  const [worst = diagnose(facts, nowMs, tag), ...others] = parts;
  const regions = facts.regions.filter(lacksRule).map(({ region }) => region);
  const lacking = [
    ...(regions.length === 0 ? [] : [`clients in ${shortList(regions)}`]),
    ...(facts.router_lacks_rule ? ["clients that ask a router"] : []),
  ];
  const rule =
    lacking.length === 0
      ? `${app} is a local app, so clients get only their own region's endpoints.`
      : `${app} is declared local, but ${lacking.join(" and ")} can still get other regions' endpoints.`;
  const steps = [worst, ...others].flatMap(({ next }) => next);
  return {
    state: worst.state,
    summary: [...[worst, ...others].map(({ summary }) => summary), rule].join("\n"),
    next: withoutDuplicates(lacking.length === 0 ? steps : [...steps, CHECK_RULE]),
  };
}

function lacksRule({ says }: ExplainFacts["regions"][number]): boolean {
  return says !== null && says.local !== true;
}

function diagnoseInRegion(
  facts: ExplainFacts,
  { region, ...lookup }: LocalLookup,
  nowMs: number,
  tag: string | undefined,
): Advice {
  const app = printable(facts.app);
  const regions = facts.regions.filter((it) => it.region === region);
  const { state, summary, next } = diagnose({ ...facts, ...lookup, regions }, nowMs, tag);
  // The clients of a region that lacks the rule may be getting other regions' machines.
  const where = regions.some(lacksRule) ? `In ${region}` : `For clients in ${region}`;
  if (state === "absent") {
    const start = {
      advice: `Start a machine of ${app} in ${region}. If all regions share one ${app}, it should not be declared local.`,
      command: "patina apps local list",
    };
    return { state: "empty", summary: `${where}, ${app} has no endpoints.`, next: [...next, start] };
  }
  const move = state === "empty" && tag === undefined ? moveBackStep(facts, region) : undefined;
  return { state, summary: `${where}, ${summary}`, next: move === undefined ? next : [move] };
}

/** An undo leaves a moved machine alone, so it cannot bring back a region's last one. */
function moveBackStep({ history: { changes } }: ExplainFacts, region: string): NextStep | undefined {
  const last = changes.find((it) => it.region === region);
  if (last?.to !== null) return undefined;
  const arrival = changes.find(
    (it) =>
      it.id === last.id &&
      it.region !== region &&
      it.from === null &&
      Math.abs(Date.parse(it.at) - Date.parse(last.at)) <= DEPLOY_PAUSE_MS,
  );
  if (arrival === undefined) return undefined;
  return {
    advice: `${printable(last.id)} has moved to ${arrival.region}. Move it back, or start another machine in ${region}.`,
  };
}

/** Returns the verdict with the remedies and undos, of which there may be none. */
function diagnose(facts: ExplainFacts, nowMs: number, tag: string | undefined): Advice {
  const faults = machineFaults(facts);
  const disruptions = facts.regions.flatMap((it) => disruptionIn(facts, it, nowMs) ?? []);
  const { state, summary } = judgeApp(facts, faults, disruptions, tag);

  const remedies = [...faults.map(remedyFor), ...removalSteps(facts)];
  const isRegionMissing = facts.verdict.missing.length > 0;
  if (isRegionMissing || state === "unknown") remedies.push(CHECK_FLEET);

  // If the app has no endpoints left, even an old or routine change is worth undoing. With a tag, the list may be empty
  // merely because no machine has that tag.
  const hasLostAllEndpoints = state === "empty" && tag === undefined && faults.length === 0;
  const undos = disruptions.filter(({ isSuspect }) => isSuspect || hasLostAllEndpoints).map(({ undo }) => undo);

  return { state, summary, next: [...withoutDuplicates(remedies).slice(0, NAMED_MAX), ...undos] };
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
function machineFaults(facts: ExplainFacts): MachineFault[] {
  const { regions, endpoints } = facts;
  const faults: MachineFault[] = [];
  for (const { region, says: report } of regions) {
    for (const { id, cause, worker } of report?.not_passing_machines ?? []) {
      // A region's report ignores tags, but a lookup by tag keeps an unconfirmed machine that has no replacement.
      if (cause === "unconfirmed" && endpoints.some((it) => it.region === region && it.id === id)) continue;
      const { status, container } = descriptionOf(facts, { region, id }) ?? {};
      if (cause !== undefined && cause !== "passing") faults.push({ region, cause, worker, status, container });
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

function remedyFor(fault: MachineFault): NextStep {
  const { region, cause, worker } = fault;
  const endDrain = "End the drain if it is no longer needed. `patina status` shows who ordered it and why.";
  if (cause === "region-drained") return { advice: endDrain, command: `patina region resume --region ${region}` };
  if (cause === "drained" && worker !== undefined)
    return { advice: endDrain, command: `patina workers resume ${shellWord(worker)} --region ${region}` };
  if (cause === "registrar-down")
    return {
      ...CHECK_FLEET,
      advice: "Start or repair the registrar, container engine or scheduler that this command names.",
    };
  if (cause === "address-reused" && worker !== undefined)
    return {
      advice: `Another worker has the address of ${printable(worker)}. Start the app on a running worker, and remove ${printable(worker)} if it is permanently gone.`,
      command: `patina workers remove ${shellWord(worker)} --region ${region} --dry-run`,
    };
  if (cause === "failed-check") return { advice: adviceOnFailure(fault) };
  if (cause === "invalid-address") return { advice: "Write each machine's address as HOST or HOST:PORT." };
  return CHECK_FLEET;
}

function adviceOnFailure({ status, container, worker }: MachineFault): string {
  if (status === "starting") return "Wait for the starting machines. Each gets traffic as soon as its checks pass.";
  if (container === undefined)
    return "Fix the service or its health check. Traffic returns as soon as the check passes.";
  const { name, unit } = container;
  const subject = unit === undefined ? `the container ${name}` : `the unit ${unit}`;
  return printable(
    `Find out why ${subject} is failing${worker === undefined ? "" : ` on ${worker}`}, and fix or replace it.`,
  );
}

function isStarting({ cause, status }: MachineFault): boolean {
  return cause === "failed-check" && status === "starting";
}

function faultText(fault: MachineFault): string {
  return `in ${fault.region}, ${isStarting(fault) ? "machines are starting" : causeText(fault.cause)}`;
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

interface Verdict {
  /** An `empty` app has no endpoints, for example because it was stopped. An `absent` app exists in no region. */
  readonly state: "up" | "degraded" | "down" | "empty" | "absent" | "unknown";
  readonly summary: string;
}

/** A machine that should be serving traffic but is not. `cause` is a code such as `drained` or `failed-check`. */
interface MachineFault {
  readonly region: string;
  readonly cause: string;
  readonly worker: string | undefined;
  readonly status: string | undefined;
  readonly container: ContainerLabel | undefined;
}

/** The maximum number of regions, causes or remedies to name in one list. */
const NAMED_MAX = 3;

/**
 * Decides the first line, such as "web is degraded (fra does not answer). It still has 2 endpoints in iad." It compares
 * the lookup, which is what clients see, with each region's own report.
 *
 * The first case that applies wins. `disruptions` are the latest changes that deleted, stopped or redirected the app's
 * endpoints. `tag` is the value of `--tag`, by which the lookup was filtered.
 */
function judgeApp(
  facts: ExplainFacts,
  faults: readonly MachineFault[],
  disruptions: readonly Disruption[],
  tag: string | undefined,
): Verdict {
  const { endpoints, verdict: lookup } = facts;
  const app = printable(facts.app);
  const healthy = endpoints.filter((it) => it.health === "passing" && !isUnreachableRegion(facts, it.region));
  const unreachable = [...endpoints, ...lookup.missing].filter((it) => isUnreachableRegion(facts, it.region));
  const problems = [...unreachable.map(({ region }) => `${region} does not answer`), ...faults.map(faultText)];
  const because = inParentheses(problems);

  if (healthy.length > 0) {
    const servingRegions = healthy.map(({ region }) => region);
    const serving = `${count(healthy.length, "endpoint")} in ${shortList(servingRegions)}`;
    const doubted = healthy.filter((it) => isOnUnreachableWorker(facts, it)).map(({ worker = "" }) => worker);
    const caveat =
      doubted.length === 0
        ? ""
        : ` That includes ${count(doubted.length, "endpoint")} whose worker is unreachable (${printable(shortList(doubted))}).`;
    // The app is degraded only if a region with a problem has no healthy endpoint left.
    const hasLostRegion = [...unreachable, ...faults.filter((it) => !isStarting(it))].some(
      ({ region }) => !servingRegions.includes(region),
    );
    if (hasLostRegion)
      return { state: "degraded", summary: `${app} is degraded${because}. It still has ${serving}.${caveat}` };
    const others = problems.length > 0 ? ` Other machines get no traffic${because}.` : "";
    return { state: "up", summary: `${app} has ${serving}.${caveat}${others}` };
  }
  if (endpoints.length > 0) {
    const returned = `Lookups return ${count(endpoints.length, "last known endpoint")}, which may still be running`;
    return { state: "down", summary: `${app} may be down${because}. ${returned}.` };
  }
  if (tag !== undefined && lookup.result === "found")
    return { state: "empty", summary: `${app} has no endpoints with the tag ${printable(tag)}${because}.` };
  if (faults.length > 0 && faults.every(isStarting))
    return { state: "empty", summary: `${app} has no endpoints yet${because}.` };
  if (faults.length > 0) return { state: "down", summary: `${app} is down${because}. Lookups return no endpoints.` };
  return judgeWithoutFaults(facts, disruptions, problems);
}

/** Judges an app that has neither endpoints nor faulty machines. `outages` describes the unreachable regions. */
function judgeWithoutFaults(
  facts: ExplainFacts,
  disruptions: readonly Disruption[],
  outages: readonly string[],
): Verdict {
  const app = printable(facts.app);
  const lookupResult = facts.verdict.result;
  const because = inParentheses(outages);
  const reports = facts.regions.flatMap(({ says }) => says ?? []);

  // If a region reports healthy machines that the lookup did not find, the fault lies between it and the router.
  const withHealthyMachines = reports.filter((it) => it.class === "serving" && it.machines > (it.not_passing ?? 0));
  if (withHealthyMachines.length > 0 && lookupResult !== "found") {
    const where = shortList(withHealthyMachines.map(({ region }) => region));
    return { state: "unknown", summary: `${app} runs in ${where}, but the lookup did not find it.` };
  }
  if (disruptions.length > 0) {
    const changes = disruptions.map(({ text }) => text);
    const noEndpoints = outages.length > 0 ? "no known endpoints" : "no endpoints";
    return { state: "empty", summary: `${app} has ${noEndpoints}${because}: ${shortList(changes, "; ")}.` };
  }
  if (lookupResult === "unknown" || outages.length > 0)
    return { state: "unknown", summary: `Patina cannot tell where ${app} runs${because}.` };
  if (reports.some(({ machines }) => machines > 0))
    return { state: "empty", summary: `${app} has machines, but none of them is an endpoint.` };
  return { state: "absent", summary: `No region has an app named ${app}.` };
}

/** Whether the region did not respond, in which case only its last known machines are available. */
export function isUnreachableRegion({ regions }: ExplainFacts, name: string): boolean {
  return regions.some(({ region, says }) => region === name && says === null);
}

/** Whether the endpoint's region cannot reach its worker, but has not taken the worker out of the lists. */
export function isOnUnreachableWorker({ regions }: ExplainFacts, { region, worker = "" }: Endpoint): boolean {
  return regions.some((it) => it.region === region && it.says?.unreachable_workers?.includes(worker) === true);
}

function inParentheses(problems: readonly string[]): string {
  return problems.length === 0 ? "" : ` (${shortList(problems, "; ")})`;
}

function shortList(texts: readonly string[], separator = ", "): string {
  const distinct = [...new Set(texts)];
  const shown = distinct.slice(0, NAMED_MAX);
  if (distinct.length > NAMED_MAX) shown.push(`and ${distinct.length - NAMED_MAX} more`);
  return shown.join(separator);
}
