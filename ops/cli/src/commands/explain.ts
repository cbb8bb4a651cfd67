/**
 * `patina apps explain APP`: shows on one screen what each tier knows about an app, how old that is, and which rows are quarantined.
 */
import { EXIT, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { findRouter } from "@patina/fleet";
import type { Command, CommandOptions } from "commander";
import { pc } from "../colours.js";
import { print, renderTable } from "../output.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";

type Explained = Answer<typeof API.explain>;

const TIMEOUT_MS = 10_000;

export function addExplain(parent: Command, options?: CommandOptions): void {
  withCommon(
    parent.command("explain", options).description("show what each tier knows about an app, and why").argument("<app>"),
  ).action(explain);
}

async function explain(app: string, options: CommonOptions): Promise<void> {
  const router = await findRouter(await fleetOf(options));
  const explained = await router.call(API.explain, { path: { app }, timeoutMs: TIMEOUT_MS });
  print(options.output, explained, () => text(explained));
  if (explained.verdict.result === "absent") process.exitCode = EXIT.absent;
  if (explained.verdict.result === "unknown") process.exitCode = EXIT.unreachable;
}

function text({ app, verdict, router, regions }: Explained): string {
  const { result, complete, missing } = verdict;
  const lines = [
    `${pc.bold(printable(app))}: ${result}${complete ? "" : " (incomplete)"}; asked ${router.asks.join(", ") || "nobody"}`,
    ...missing.map(({ region, reason }) => `${pc.yellow("missing")} ${region}: ${reason}`),
    `router ${router.node.slice(0, 8)}: ${router.synced ? "synced" : pc.yellow("not synced")}, ${router.peers} peers`,
    "",
    pc.bold("index and map"),
    indexText(router),
    pc.bold("regions"),
    regionsText(regions),
    ...notPassingText(regions),
  ];
  for (const { region, app: of, reason } of router.quarantine) {
    lines.push(`${pc.red("quarantined")} ${printable(of ?? "(heartbeat)")} in ${region}: ${reason}`);
  }
  for (const { region, says } of regions) {
    for (const reason of says?.quarantine_reasons ?? []) {
      lines.push(`${pc.red("quarantined")} change of ${printable(app)} in ${region}: ${reason}`);
    }
  }
  return `${lines.join("\n")}\n`;
}

function notPassingText(regions: Explained["regions"]): string[] {
  const rows = regions.flatMap(({ region, says }) => {
    const named = says?.not_passing_machines ?? [];
    const more = (says?.not_passing ?? 0) - named.length;
    return [...named.map(({ id, why }) => [region, id, why]), ...(more > 0 ? [[region, `${more} more`, ""]] : [])];
  });
  return rows.length === 0
    ? []
    : [pc.bold("machines that do not pass"), renderTable(["region", "machine", "because"], rows)];
}

function indexText({ index, map }: Explained["router"]): string {
  const inMap = new Map(map.map((route) => [route.region, route]));
  const rows = index.map(
    ({ region, class: cls, generation, high_water: stamp, high_water_ms: ms, origin, version }) => {
      const route = inMap.get(region);
      const agrees = route?.class === cls && route.high_water === stamp;
      const asMapped =
        route === undefined ? pc.red("not in the map") : agrees ? "the same" : pc.yellow(`still ${route.class}`);
      return [region, cls, generation, new Date(ms).toISOString(), `${origin.slice(0, 8)}:${version}`, asMapped];
    },
  );
  return renderTable(["region", "class", "generation", "high-water", "written by", "map"], rows);
}

function regionsText(regions: Explained["regions"]): string {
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
  return renderTable(head, rows);
}
