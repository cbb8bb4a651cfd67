/**
 * `patina apps explain APP`: shows on one screen what each tier knows about an app, how old that is, and which rows are quarantined.
 */
import { appNameProblem, EXIT, printable } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { answeringFor, findAgent, findRouter } from "@patina/operator";
import type { Command, CommandOptions } from "commander";
import { pc } from "../colours.js";
import { note, print, renderTable } from "../output.js";
import { explainAtWorker } from "./explain-at-worker.js";
import { type CommonOptions, fleetToRead, withCommon } from "./options.js";

type Explained = Answer<typeof API.explain> & { readonly shares: Answer<typeof API.getShares> | undefined };

const TIMEOUT_MS = 10_000;
const ROUTER_COLUMNS = new Set(["grade", "heard", "circuit", "rtt", "advertises"]);

export function addExplain(parent: Command, options?: CommandOptions): void {
  withCommon(
    parent.command("explain", options).description("show what each tier knows about an app, and why").argument("<app>"),
  )
    .option("--near <place>", "show the shares for a caller in this region, or at `lat,lon` (default: at the router)")
    .option("--tag <tag>", "show the shares among the machines with this tag")
    .action(explain);
}

async function explain(app: string, options: CommonOptions & { near?: string; tag?: string }): Promise<void> {
  const { near, tag } = options;
  const fleet = await fleetToRead(options);
  const { agents, what, kind, doubt } = await answeringFor(fleet);
  // A router explains more, and a caller that needs a tunnel to a worker may still reach one.
  const router = kind === "workers" ? await findRouter(fleet).catch(() => undefined) : undefined;
  const agent = router ?? (await findAgent(agents, what));
  const isRouter = kind === "routers" || router !== undefined;
  const asked = { path: { app }, timeoutMs: TIMEOUT_MS };
  const [tiers, shares] = await Promise.all([
    isRouter ? agent.call(API.explain, asked) : explainAtWorker(agent, app),
    // A name that cannot be published has no shares, and the explanation says why.
    appNameProblem(app) === undefined ? agent.call(API.getShares, { ...asked, query: { near, tag } }) : undefined,
  ]);
  const explained = { ...tiers, shares };
  print(options.output, explained, () => text(explained, isRouter));
  if (!isRouter && doubt !== undefined)
    note(`Only the machines of this worker's region are explained, because ${doubt.message}.`);
  if (explained.verdict.result === "absent") process.exitCode = EXIT.absent;
  if (explained.verdict.result === "unknown") process.exitCode = EXIT.unreachable;
}

/** The answer comes first, and then what each tier knows. */
function text({ app, verdict, router, regions, shares }: Explained, isRouter: boolean): string {
  const { result, complete, missing } = verdict;
  const lines = [
    `${pc.bold(printable(app))}: ${result}${complete ? "" : " (incomplete)"}; asked ${router.asks.join(", ") || "nobody"}`,
    ...missing.map(({ region, reason }) => `${pc.yellow("missing")} ${region}: ${reason}`),
    "",
    ...notPassingText(regions),
    ...sharesText(shares),
    pc.bold("regions"),
    regionsText(regions, isRouter),
    ...(isRouter ? [pc.bold("index and map"), indexText(router)] : []),
    `${isRouter ? "router" : "worker"} ${router.node.slice(0, 8)}: ${router.synced ? "synced" : pc.yellow("not synced")}, ${router.peers} peers`,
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

function sharesText(shares: Explained["shares"]): string[] {
  if (shares === undefined || shares.regions.length === 0) return [];
  const percent = (share: number): string => `${Number((100 * share).toPrecision(3))} %`;
  const regions = shares.regions.map((it) => [
    it.region,
    `${it.passing} of ${it.counted}`,
    it.seats,
    percent(it.share),
    it.why,
  ]);
  const machines = shares.machines.map(({ region, id, weight, share }) => [region, id, weight, percent(share)]);
  const isWeighted = shares.machines.some(({ weight }) => weight !== 1);
  return [
    pc.bold("shares of the traffic"),
    renderTable(["region", "passing", "seats", "share", "because"], regions),
    ...(isWeighted ? [renderTable(["region", "machine", "weight", "share"], machines)] : []),
  ];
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
