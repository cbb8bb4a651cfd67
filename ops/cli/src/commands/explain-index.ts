/**
 * Renders the section of `patina apps explain` that shows why other regions may not find an app. The news that `web`
 * runs in `iad` passes through three stages, and can be stuck at any of them:
 *
 * 1. `regions[].says` is what `iad` itself reports, or null if it did not respond.
 * 2. `router.index` has the rows that regions have published to the routers' database.
 * 3. `router.map` has the rows that one router has loaded for lookups. It sets invalid rows aside in a quarantine.
 *
 * The section is printed with `--verbose`, or when a stage has a fault.
 */
import { printable } from "@patina/base";
import { pc } from "../colours.js";
import { counted, renderTable } from "../output.js";
import type { ExplainFacts } from "./explain-facts.js";

/** The columns that only a router can fill in. They are hidden if a worker responded. */
const ROUTER_COLUMNS = new Set(["grade", "heard", "circuit", "rtt", "advertises"]);
/** A region waits a few seconds before it removes an app from the index, so a lag of this length is not a fault. */
const PUBLISHED_WITHIN_MS = 20_000;

/**
 * Whether a region is unreachable or out of sync, a row is quarantined, or the router's map disagrees with a region.
 */
export function hasIndexFault(facts: ExplainFacts, nowMs: number): boolean {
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

export function indexText(facts: ExplainFacts): string {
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
