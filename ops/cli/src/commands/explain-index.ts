/**
 * Renders the section of `patina apps explain` that traces how an app is published. A region advertises the app to the
 * global index, and each router loads the index into its in-memory map. The section shows all three stages, and is
 * printed with `--verbose` or when one of them has a fault. A region's `says` field is its own report on the app, and
 * is null if the region did not respond.
 */
import { printable } from "@patina/base";
import { pc } from "../colours.js";
import { counted, renderTable } from "../output.js";
import type { Explained } from "./explain-facts.js";

/** The columns that only a router can fill in. They are hidden if a worker responded. */
const ROUTER_COLUMNS = new Set(["grade", "heard", "circuit", "rtt", "advertises"]);
/** A region delays a withdrawal for a few seconds on purpose, so the index may differ for this long after a change. */
const PUBLISHED_WITHIN_MS = 20_000;

/**
 * Whether a region is unreachable or out of sync, a row is quarantined, or the router's map disagrees with a region.
 */
export function hasIndexFault(facts: Explained, nowMs: number): boolean {
  const { router, regions, history, answered_by: answeredBy } = facts;
  const isFaulty = ({ region, grade, says }: Explained["regions"][number]): boolean => {
    if (says === null || grade !== "fresh" || !says.synced || says.problem !== undefined) return true;
    const latestChange = history.changes.find((it) => it.region === region);
    const isSettled = latestChange === undefined || nowMs - Date.parse(latestChange.at) > PUBLISHED_WITHIN_MS;
    const classInMap = router.map.find((it) => it.region === region)?.class ?? null;
    return answeredBy === "router" && isSettled && classInMap !== says.class;
  };
  return !router.synced || quarantineLines(facts).length > 0 || regions.some(isFaulty);
}

export function indexText(facts: Explained): string {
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

function quarantineLines({ app, router, regions }: Explained): string[] {
  const indexLines = router.quarantine.map(
    (it) => `${printable(it.app ?? "(heartbeat)")} in ${it.region}: ${it.reason}`,
  );
  const regionLines = regions.flatMap(({ region, says }) =>
    (says?.quarantine_reasons ?? []).map((reason) => `change of ${printable(app)} in ${region}: ${reason}`),
  );
  return [...indexLines, ...regionLines].map((text) => `${pc.red("quarantined")} ${text}`);
}

/** Renders the app's index rows, and shows for each whether the router's map has the same class and timestamp. */
function mapText({ index, map }: Explained["router"]): string {
  const inMap = new Map(map.map((route) => [route.region, route]));
  const rows = index.map(
    ({ region, class: cls, generation, high_water: stamp, high_water_ms: ms, origin, version }) => {
      const route = inMap.get(region);
      const agrees = route?.class === cls && route.high_water === stamp;
      let asMapped = "the same";
      if (route === undefined) asMapped = pc.red("not in the map");
      else if (!agrees) asMapped = pc.yellow(`still ${route.class}`);
      return [region, cls, generation, new Date(ms).toISOString(), `${origin.slice(0, 8)}:${version}`, asMapped];
    },
  );
  return renderTable(["region", "class", "generation", "high-water", "written by", "map"], rows);
}

function regionsText(regions: Explained["regions"], isRouter: boolean): string {
  const rows = regions.map(({ region, generation, grade, ageMs, circuit, rttMs, says, problem }) => {
    const heard = `${(ageMs / 1000).toFixed(1)} s`;
    const rtt = rttMs === null ? "-" : `${rttMs.toFixed(1)} ms`;
    const start = [region, generation, grade, heard, circuit, rtt];
    if (says === null) return [...start, "-", "-", "-", pc.red(problem ?? "")];
    const health = [
      ...(says.problem === undefined ? [] : [says.problem]),
      ...(says.synced ? [] : ["not synced"]),
      ...(says.gaps > 0 ? [`${says.gaps} gaps`] : []),
      ...(says.quarantined > 0 ? [`${says.quarantined} quarantined`] : []),
    ];
    return [...start, says.class ?? "not here", says.machines, says.advertised ?? "no", health.join(", ") || "ok"];
  });
  const head = ["region", "generation", "grade", "heard", "circuit", "rtt", "says", "machines", "advertises", "health"];
  const shown = <T>(cells: readonly T[]): T[] =>
    cells.filter((_, at) => isRouter || !ROUTER_COLUMNS.has(head[at] ?? ""));
  return renderTable(shown(head), rows.map(shown));
}
