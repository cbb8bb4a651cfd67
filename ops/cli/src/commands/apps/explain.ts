/**
 * Implements `patina apps explain APP`, and renders its text for an operator on call. The verdict comes first, followed
 * by the endpoints, the latest changes and the next steps. Empty sections are omitted.
 */
import { EXIT, printable } from "@patina/base";
import { changeTextWithWeights, type Endpoint, formatAddress, statusText } from "@patina/endpoints";
import { ago, duration } from "@patina/health";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { pc } from "../../colours.ts";
import { addFleetFlagInText, addFleetFlag } from "../../help/suggestions.ts";
import { type CommonOptions, loadFleetForReading, withCommon } from "../../options/options.ts";
import { counted, print, renderTable } from "../../output.ts";
import { type Table, withContainers } from "./container-columns.ts";
import { type Advice, adviseOn, isOnUnreachableWorker, isUnreachableRegion } from "./explain-advice.ts";
import { descriptionOf, type ExplainFacts, type ExplainQuestion, gatherFacts, HISTORY_DAYS } from "./explain-facts.ts";
import { registrarSteps } from "./explain-registrars.ts";
import { beforeAndAfter } from "./history.ts";

export function addExplain(apps: Command): void {
  withCommon(
    apps
      .command("explain")
      .description("show an app's endpoints, what has changed, and what to do if it is down")
      .argument("<app>"),
  )
    .option(
      "--near <place>",
      "show the result for a client in this region, or at `lat,lon` (default: the router's location, or each region for a local app)",
    )
    .option("--tag <tag>", "show the result for a client that filters by this tag")
    .option("--verbose", "show more machines, and the app's path through the global index")
    .action(explain);
}

async function explain(app: string, options: CommonOptions & Layout): Promise<void> {
  const fleet = await loadFleetForReading(options);
  const facts = await gatherFacts(fleet, app, options);
  const ofRegistrars = facts.verdict.result === "absent" ? await registrarSteps(fleet) : [];
  const nowMs = systemNow().wallMs;
  const { next, ...conclusions } = adviseOn(facts, nowMs, options.tag);
  const advice = {
    ...conclusions,
    // Each next step has a command, and its text may quote more commands. Add the user's `--fleet` or `--addr` to all
    // of these commands, so that they reach the same fleet as this command did.
    next: [...ofRegistrars, ...next].map(({ advice: text, command }) => ({
      advice: addFleetFlagInText(text, options),
      ...(command !== undefined && { command: addFleetFlag(command, options) }),
    })),
  };
  // The JSON output has only the latest changes of the history.
  const { changes, more } = facts.history;
  const latest = { changes: changes.slice(0, CHANGES_SHOWN), more: more || changes.length > CHANGES_SHOWN };
  const json = { ...facts, history: { ...facts.history, ...latest }, ...advice };
  print(options.output, json, () => explainText(facts, advice, options, nowMs));
  // The exit status follows the plain lookup. An `absent` app exists nowhere, while an `unknown` app may exist in a
  // region that is unreachable.
  if (facts.verdict.result === "absent") process.exitCode = EXIT.absent;
  if (facts.verdict.result === "unknown") process.exitCode = EXIT.unreachable;
}

interface Layout extends ExplainQuestion {
  readonly verbose?: boolean;
}

const CHANGES_SHOWN = 5;
const MACHINES_SHOWN = { usual: 10, verbose: 100 };
const COLOURS = { up: String, degraded: pc.yellow, down: pc.red, empty: pc.red, absent: pc.yellow, unknown: pc.yellow };

/** For each thing that can monitor an endpoint, a note on how far the reader can trust a listed endpoint to work. */
const MONITOR_NOTES = {
  nothing:
    "If nothing checks an endpoint, Patina returns it even when its address is wrong or its service has crashed.",
  registrar:
    "A registrar runs the health checks that the service defines. A service without checks always counts as healthy.",
  scheduler: "The scheduler's lease shows only that the scheduler is running. Patina does not test these addresses.",
  kubernetes: "Pods are listed while Kubernetes reports them as ready.",
  unknown: undefined,
};

function explainText(facts: ExplainFacts, advice: Advice, layout: Layout, nowMs: number): string {
  const shownMax = MACHINES_SHOWN[layout.verbose === true ? "verbose" : "usual"];
  const gaps = facts.verdict.missing.map(
    ({ region, reason }) =>
      `${pc.yellow("The answer is incomplete")}${region === "(all others)" ? "" : ` for ${region}`}: ${reason}\n`,
  );
  const steps = advice.next.map(
    ({ advice: text, command }) => `${text}\n${command === undefined ? "" : `  ${command}\n`}`,
  );
  return [
    `${pc.bold(COLOURS[advice.state](advice.summary))}\n${gaps.join("")}`,
    section("Endpoints", endpointsText(facts, shownMax)),
    section("Unhealthy or stopped machines", excludedText(facts, shownMax)),
    section("Traffic split", splitText(facts, layout)),
    section("Latest changes", changesText(facts, nowMs)),
    layout.verbose === true || hasIndexFault(facts, nowMs) ? indexText(facts) : "",
    section("What to do next", steps.join("")),
  ]
    .filter((part) => part !== "")
    .join("\n");
}

function section(title: string, body: string): string {
  return body === "" ? "" : `${pc.bold(title)}\n${body}`;
}

function tableOfSome([head, rows]: Table, total: number): string {
  if (total === 0) return "";
  return renderTable(head, rows) + (total > rows.length ? pc.dim(`and ${total - rows.length} more\n`) : "");
}

function endpointsText(facts: ExplainFacts, shownMax: number): string {
  const shown = facts.endpoints.slice(0, shownMax);
  const rows = shown.map((it) => {
    const isCurrent =
      it.health === "passing" && !isUnreachableRegion(facts, it.region) && !isOnUnreachableWorker(facts, it);
    const address = formatAddress(it.host, it.port) + (isCurrent ? "" : pc.yellow(" (last known)"));
    return [it.region, it.id, address, it.worker, whatMonitors(it, facts)];
  });
  const monitors = new Set(shown.map((it) => whatMonitors(it, facts)));
  const notes = [...monitors].flatMap((it) => MONITOR_NOTES[it] ?? []);
  const head = ["region", "machine", "address", "worker", "checked by"];
  const containers = shown.map((it) => descriptionOf(facts, it)?.container);
  const table = tableOfSome(withContainers([head, rows], containers), facts.endpoints.length);
  return table + notes.map((text) => `${text}\n`).join("");
}

/** A program that monitors machines holds a lease, which covers the machines whose ids start with its prefix. */
function whatMonitors({ id, region }: Endpoint, facts: ExplainFacts): keyof typeof MONITOR_NOTES {
  const regionReport = facts.regions.find((it) => it.region === region)?.says;
  if (regionReport?.leases === undefined) return "unknown";
  const lease = regionReport.leases.find(({ prefix }) => id.startsWith(prefix));
  return lease?.holder ?? "nothing";
}

/** Lists the machines that get no traffic. Those with a fault come before those that were stopped on purpose. */
function excludedText(facts: ExplainFacts, shownMax: number): string {
  const { regions } = facts;
  const machines = regions.flatMap(({ region, says: report }) =>
    (report?.not_passing_machines ?? []).map((it) => ({ region, ...it })),
  );
  const faulty = machines.filter(({ cause }) => cause !== undefined);
  const stopped = machines.filter(({ cause }) => cause === undefined);
  const shown = [...faulty, ...stopped].slice(0, shownMax);
  const rows = shown.map((it) => {
    const { status = "healthy", cause } = descriptionOf(facts, it) ?? {};
    // A healthy machine is listed because of its worker, region or address.
    return [it.region, it.id, it.address, status === "healthy" ? it.why : statusText({ status, cause })];
  });
  const containers = shown.map((it) => descriptionOf(facts, it)?.container);
  const total = regions.reduce((sum, { says: report }) => sum + (report?.not_passing ?? 0), 0);
  return tableOfSome(withContainers([["region", "machine", "address", "reason"], rows], containers), total);
}

/**
 * Shows the traffic split. It is omitted for an app in one region with equal weights, unless the user passed `--near`,
 * `--tag` or `--verbose`.
 */
function splitText(facts: ExplainFacts, { near, tag, verbose }: Layout): string {
  const { regions = [], machines = [] } = facts.shares ?? {};
  const isWeighted = machines.some(({ weight }) => weight !== 1);
  const isRequested = [near, tag, verbose].some((flag) => flag !== undefined);
  const spansRegions = regions.length > 1 && machines.length > 0;
  const isWanted = isRequested || isWeighted || spansRegions;
  if (!isWanted || regions.length === 0) return "";
  const percent = (share: number): string => `${Number((100 * share).toPrecision(3))} %`;
  const regionRows = regions.map(({ region, passing, counted, share, why }) => {
    const healthy = isUnreachableRegion(facts, region) ? "unknown" : `${passing} of ${counted}`;
    return [region, healthy, percent(share), why];
  });
  const machineRows = machines.map(({ region, id, weight, share }) => [region, id, weight, percent(share)]);
  return [
    renderTable(["region", "healthy", "share", "reason"], regionRows),
    ...(isWeighted ? [renderTable(["region", "machine", "weight", "share"], machineRows)] : []),
  ].join("\n");
}

function changesText({ history: { changes, regions, missing } }: ExplainFacts, nowMs: number): string {
  const rows = changes.slice(0, CHANGES_SHOWN).map((it) => {
    const when = `${it.at.replace(/\.\d+Z$/, "Z")} (${ago(nowMs - Date.parse(it.at))})`;
    return [when, it.region, it.id, changeTextWithWeights(it), beforeAndAfter(it, "address")];
  });
  const head = ["when", "region", "machine", "change", "address"];
  const containers = changes.slice(0, CHANGES_SHOWN).map(({ from, to }) => (to ?? from)?.container);
  // "No change" can be claimed only for the period that every region's history covers.
  const sinceMs = Math.max(nowMs - HISTORY_DAYS * 86_400_000, ...regions.map((it) => Date.parse(it.complete_since)));
  const where = missing.length === 0 ? "" : " in the other regions";
  return [
    tableOfSome(withContainers([head, rows], containers), changes.length),
    ...missing.map(({ region, reason }) => `The history of ${region} is unavailable: ${reason}\n`),
    rows.length === 0 && regions.length > 0
      ? `No change was recorded${where} in the past ${duration(nowMs - sinceMs)}.\n`
      : "",
  ].join("");
}

/** The columns that only a router can fill in. They are hidden if a worker responded. */
const ROUTER_COLUMNS = new Set(["grade", "heard", "circuit", "rtt", "advertises"]);
/** A region waits a few seconds before it removes an app from the index, so a lag of this length is not a fault. */
const PUBLISHED_WITHIN_MS = 20_000;

/**
 * Whether a region is unreachable or out of sync, a row is quarantined, or the router's map disagrees with a region.
 */
function hasIndexFault(facts: ExplainFacts, nowMs: number): boolean {
  if (!facts.router.synced || quarantineLines(facts).length > 0) return true;
  return facts.regions.some((entry) => hasRegionFault(facts, entry, nowMs));
}

function hasRegionFault(facts: ExplainFacts, entry: ExplainFacts["regions"][number], nowMs: number): boolean {
  const { region, grade: heartbeatGrade, says: report } = entry;
  if (report === null || heartbeatGrade !== "fresh") return true;
  if (!report.synced || report.problem !== undefined) return true;
  if (facts.answered_by !== "router") return false; // A worker has no map to compare.
  const latestChange = facts.history.changes.find((it) => it.region === region);
  const isSettled = latestChange === undefined || nowMs - Date.parse(latestChange.at) > PUBLISHED_WITHIN_MS;
  // An app's class in a region is `serving`, `standby`, or null if the app is not there.
  const classInMap = facts.router.map.find((it) => it.region === region)?.class ?? null;
  return isSettled && classInMap !== report.class;
}

/**
 * Shows why other regions may not find an app. The news that `web` runs in `iad` passes through three stages, and can
 * be stuck at any of them:
 *
 * 1. `regions[].says` is what `iad` itself reports, or null if it did not respond.
 * 2. `router.index` has the rows that regions have published to the routers' database.
 * 3. `router.map` has the rows that one router has loaded for lookups. It sets invalid rows aside in a quarantine.
 */
function indexText(facts: ExplainFacts): string {
  const { router, regions, answered_by: answeredBy } = facts;
  const isRouter = answeredBy === "router";
  const synced = router.synced ? "is in sync" : pc.yellow("is not in sync");
  const lines = [
    pc.bold("Regions"),
    regionsText(regions, isRouter),
    ...(isRouter ? [pc.bold("Global index"), mapText(router)] : []),
    `The ${answeredBy} that answered ${synced}, and reaches ${counted(router.peers, "peer")}.`,
    ...quarantineLines(facts),
  ];
  return `${lines.join("\n")}\n`;
}

function quarantineLines({ app, router, regions }: ExplainFacts): string[] {
  const indexLines = router.quarantine.map(
    (it) => `${printable(it.app ?? "(heartbeat)")} in ${it.region}: ${it.reason}`,
  );
  const regionLines = regions.flatMap(({ region, says }) =>
    (says?.quarantine_reasons ?? []).map((reason) => `change of ${printable(app)} in ${region}: ${reason}`),
  );
  return [...indexLines, ...regionLines].map((text) => `${pc.red("quarantined")} ${text}`);
}

/** Renders the app's index rows, and shows for each whether the router's map has the same class and timestamp. */
function mapText({ index, map }: ExplainFacts["router"]): string {
  const routeByRegion = new Map(map.map((route) => [route.region, route]));
  const compareWithMap = (row: (typeof index)[number]): string => {
    const route = routeByRegion.get(row.region);
    if (route === undefined) return pc.red("not in the map");
    const agrees = route.class === row.class && route.high_water === row.high_water;
    return agrees ? "the same" : pc.yellow(`still ${route.class}`);
  };
  const rows = index.map((row) => {
    const timestamp = new Date(row.high_water_ms).toISOString();
    const writtenBy = `${row.origin.slice(0, 8)}:${row.version}`;
    return [row.region, row.class, row.generation, timestamp, writtenBy, compareWithMap(row)];
  });
  return renderTable(["region", "class", "generation", "high-water", "written by", "map"], rows);
}

function regionsText(regions: ExplainFacts["regions"], isRouter: boolean): string {
  const head = ["region", "generation", "grade", "heard", "circuit", "rtt", "says", "machines", "advertises", "health"];
  const rows = regions.map((entry) => [...connectionCells(entry), ...reportCells(entry)]);
  if (isRouter) return renderTable(head, rows);
  const isShown = head.map((column) => !ROUTER_COLUMNS.has(column));
  const withoutRouterColumns = <T>(cells: readonly T[]): T[] => cells.filter((_, column) => isShown[column]);
  return renderTable(withoutRouterColumns(head), rows.map(withoutRouterColumns));
}

/** The router's view of its connection to the region: heartbeats, circuit breaker and round-trip time. */
function connectionCells({
  region,
  generation,
  grade,
  ageMs,
  circuit,
  rttMs,
}: ExplainFacts["regions"][number]): unknown[] {
  const rtt = rttMs === null ? "-" : `${rttMs.toFixed(1)} ms`;
  return [region, generation, grade, `${(ageMs / 1000).toFixed(1)} s`, circuit, rtt];
}

function reportCells({ says: report, problem }: ExplainFacts["regions"][number]): unknown[] {
  if (report === null) return ["-", "-", "-", pc.red(problem ?? "")];
  const faults: string[] = [];
  if (report.problem !== undefined) faults.push(report.problem);
  if (!report.synced) faults.push("not synced");
  if (report.gaps > 0) faults.push(`${report.gaps} gaps`);
  if (report.quarantined > 0) faults.push(`${report.quarantined} quarantined`);
  return [report.class ?? "not here", report.machines, report.advertised ?? "no", faults.join(", ") || "ok"];
}
