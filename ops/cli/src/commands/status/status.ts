/**
 * Implements `patina status`, which shows the state of the whole fleet on one screen. `fleet.ts` gathers the facts, and
 * `judgeFleet` turns them into findings, which are problems or warnings with a remedy. This file prints the findings
 * about apps, then a table of the clusters, and then all other findings.
 */
import { EXIT } from "@patina/base";
import {
  ago,
  APPS,
  backlogText,
  type Finding,
  findingsForPeople,
  flattenFindings,
  GLOBAL,
  judgeFleet,
  nextStepOf,
  SEVERITIES,
  type Severity,
  uncheckedText,
  type UnhealthyApps,
} from "@patina/health";
import { type Command, Option } from "commander";
import { pc } from "../../colours.ts";
import { addFleetFlagInText } from "../../help/suggestions.ts";
import { type CommonOptions, loadFleetForReading, withCommon } from "../../options/options.ts";
import { print, renderTable } from "../../output.ts";
import type { ClusterFigures, ClusterStatus } from "./cluster.ts";
import { gatherFleetStatus } from "./fleet.ts";

interface StatusFlags extends CommonOptions {
  readonly failOn: Severity;
}

const LABELS: Readonly<Record<Severity, string>> = {
  problem: pc.red("problem"),
  warning: pc.yellow("warning"),
  note: pc.yellow("note   "),
};
const INDENT = " ".repeat("warning  ".length);

export function addStatus(program: Command): void {
  const failOn = new Option("--fail-on <severity>", "exit with status 7 if a finding has at least this severity");
  withCommon(program.command("status")).addOption(failOn.choices(SEVERITIES).default("problem")).action(status);
}

async function status(options: StatusFlags): Promise<void> {
  const { statuses, unhealthyApps } = await gatherFleetStatus(await loadFleetForReading(options));
  const fleetFacts = { clusters: statuses.map(({ facts }) => facts), hurt: unhealthyApps };
  const rootCauses = judgeFleet(fleetFacts);
  // Each root cause contains the findings for its effects. The text output shows only root causes. The exit status,
  // and `problems` and `warnings` in the JSON, also cover the effects.
  const causesAndEffects = flattenFindings(rootCauses);
  const clusters = statuses.map(({ figures }) => clusterJson(figures, rootCauses, causesAndEffects));
  print(options.output, clusters, () => {
    const shown = findingsForPeople(fleetFacts);
    const appFindings = shown.filter(({ subject }) => subject === APPS);
    const otherFindings = shown.filter(({ subject }) => subject !== APPS);
    const render = (group: readonly Finding[]): string => group.map((it) => findingText(it, options)).join("");
    const healthy = rootCauses.length === 0 ? `${pc.green("The fleet is healthy.")}\n` : "";
    const footer = healthy + uncheckedRegionsText(statuses, unhealthyApps, causesAndEffects);
    const sections = [render(appFindings), clusterTable(clusters), render(otherFindings), footer];
    return sections.filter((section) => section !== "").join("\n");
  });
  // `SEVERITIES` starts with the most severe.
  if (causesAndEffects.some(({ severity }) => SEVERITIES.indexOf(severity) <= SEVERITIES.indexOf(options.failOn)))
    process.exitCode = EXIT.findings;
}

/** Builds a cluster's entry in `-o json`. */
function clusterJson(figures: ClusterFigures, rootCauses: readonly Finding[], causesAndEffects: readonly Finding[]) {
  const isInCluster = ({ cluster }: Finding): boolean => cluster === figures.cluster;
  // Leave out the notes about apps. Scripts treat every entry of `warnings` as something to fix, so they would fail
  // whenever an app is scaled to zero on purpose, or a deploy's new machines are still starting.
  const toFix = causesAndEffects.filter((it) => isInCluster(it) && !(it.subject === APPS && it.severity === "note"));
  const problems = toFix.filter(({ severity }) => severity === "problem").map(({ text }) => text);
  const warnings = toFix.filter(({ severity }) => severity !== "problem").map(({ text }) => text);
  return { ...figures, problems, warnings, findings: rootCauses.filter(isInCluster) };
}

function findingText(finding: Finding, options: CommonOptions): string {
  const { severity, text, impact, runbook } = finding;
  const step = nextStepOf(finding);
  const lines = [text, `${impact}.`, ...(step === undefined ? [] : [`${step}.`]), pc.dim(`See ${runbook}`)];
  return `${LABELS[severity]}  ${addFleetFlagInText(lines.join(`\n${INDENT}`), options)}\n`;
}

/** Renders one row per cluster, except for a global tier without routers. */
function clusterTable(clusters: readonly ClusterFigures[]): string {
  const shown = clusters.filter(({ cluster, agents }) => cluster !== GLOBAL || agents > 0);
  return renderTable(["cluster", "agents ready", "apps", "backup"], shown.map(rowOf));
}

function rowOf(figures: ClusterFigures): unknown[] {
  const { cluster, agents, ready, apps, ready_unknown: isUnknown } = figures;
  const colourIfKnown = ready === agents ? pc.green : pc.red;
  const colour = isUnknown ? pc.yellow : colourIfKnown;
  return [cluster, colour(`${isUnknown ? "?" : ready} of ${agents}`), apps ?? "?", backupText(figures)];
}

/**
 * Describes how long changes have been waiting for a checkpoint. If no agent reports that time, describes the newest
 * checkpoint's age instead. The age says less, because an idle region's old checkpoint may still have every write.
 */
function backupText({
  checkpoint_age_ms: ageMs,
  checkpoint_waiting_ms: waitingMs,
  refused: isAccessDenied,
  checkpoint_unknown: isCheckpointUnknown,
}: ClusterFigures): string {
  const hasFoundCheckpoint = ageMs !== null;
  if (!hasFoundCheckpoint) return (isAccessDenied ?? isCheckpointUnknown) === true ? "?" : "none";
  return waitingMs === null ? `last checkpoint ${ago(ageMs)}` : backlogText(waitingMs);
}

const WHOLE_FLEET_UNCHECKED = { region: "this fleet", reason: "the router that answered could not count the apps" };

/**
 * Builds the footnote that names the regions which could not be checked for emptied apps.
 *
 * Both a router and the regions themselves can report that a region was not checked.
 */
function uncheckedRegionsText(
  statuses: readonly ClusterStatus[],
  routerReport: UnhealthyApps | undefined,
  findings: readonly Finding[],
): string {
  // A router whose count has failed checks no region, and omits `emptied` from its report.
  const fromRouter = routerReport === undefined ? [] : (routerReport.emptied?.unchecked ?? [WHOLE_FLEET_UNCHECKED]);
  const fromRegions = statuses.flatMap(({ facts }) => facts.emptied?.unchecked ?? []);
  // An unreachable region is left out here, because it is already reported as a finding.
  const lostRegions = findings.filter(({ name }) => name === "lost-region").map(({ cluster }) => cluster);
  const unchecked = [...fromRouter, ...fromRegions].filter(({ region }) => !lostRegions.includes(region));
  return unchecked.length === 0 ? "" : `${pc.dim(`${uncheckedText(unchecked)}.`)}\n`;
}
