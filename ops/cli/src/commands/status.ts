/**
 * Implements `patina status`, which shows the state of the whole fleet on one screen. `status-fleet.ts` gathers the
 * facts, and `judgeFleet` turns them into findings, which are problems or warnings with a remedy. This file prints the
 * findings about apps, then a table of the clusters, and then all other findings.
 */
import { EXIT } from "@patina/base";
import {
  APPS,
  ago,
  backlogText,
  type Finding,
  judgeFleet,
  nextStepOf,
  SEVERITIES,
  type Severity,
  uncheckedText,
  withEffects,
} from "@patina/health";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { print, renderTable } from "../output.js";
import { type CommonOptions, fleetToRead, withCommon } from "./options.js";
import type { ClusterFigures } from "./status-cluster.js";
import { gatherFleetStatus } from "./status-fleet.js";
import { allOnSameFleet } from "./suggestions.js";

interface StatusFlags extends CommonOptions {
  readonly failOn: Severity;
}

const LABELS: Readonly<Record<Severity, string>> = {
  problem: pc.red("problem"),
  warning: pc.yellow("warning"),
  note: pc.yellow("note   "),
};
const OLD_ROUTER = { region: "this fleet", reason: "the router that answered runs an older release" };
const INDENT = " ".repeat("warning  ".length);

export function addStatus(program: Command): void {
  const failOn = new Option("--fail-on <severity>", "exit with status 7 if a finding has at least this severity");
  withCommon(program.command("status").description("show the state of the whole fleet, and what needs attention"))
    .addOption(failOn.choices(SEVERITIES).default("problem"))
    .action(status);
}

async function status(options: StatusFlags): Promise<void> {
  const { seen: statuses, hurt } = await gatherFleetStatus(await fleetToRead(options));
  const findings = judgeFleet({ clusters: statuses.map(({ facts }) => facts), hurt });
  // A finding holds the further findings that it causes. This list has both.
  const findingsWithEffects = withEffects(findings);
  // Scripts treat any entry of `warnings` as something to fix, and scaling an app to zero must not fail them.
  const listed = findingsWithEffects.filter(({ name }) => name !== "emptied-apps");
  const clusters = statuses.map(({ figures }) => {
    const isInCluster = ({ cluster }: Finding): boolean => cluster === figures.cluster;
    const clusterFindings = listed.filter(isInCluster);
    const problems = clusterFindings.filter(({ severity }) => severity === "problem").map(({ text }) => text);
    const warnings = clusterFindings.filter(({ severity }) => severity !== "problem").map(({ text }) => text);
    return { ...figures, problems, warnings, findings: findings.filter(isInCluster) };
  });
  print(options.output, clusters, () => {
    const appFindings = findings.filter(({ subject }) => subject === APPS);
    const otherFindings = findings.filter(({ subject }) => subject !== APPS);
    const linesOf = (group: readonly Finding[]): string => group.map((it) => findingText(it, options)).join("");
    const table = renderTable(
      ["cluster", "agents ready", "apps", "backup"],
      clusters.filter((it) => it.standalone !== true).map(rowOf),
    );
    const healthy = findings.length === 0 ? `${pc.green("The fleet is healthy.")}\n` : "";
    // Collect the regions that could not be checked for apps that recently lost their last endpoint. `hurt` is the
    // router's report on apps, which lacks this check in older releases.
    const uncheckedByRouter = hurt === undefined ? [] : (hurt.emptied?.unchecked ?? [OLD_ROUTER]);
    // An unreachable region is left out here, because it is already reported as a finding.
    const unchecked = [...uncheckedByRouter, ...statuses.flatMap(({ facts }) => facts.emptied?.unchecked ?? [])].filter(
      ({ region }) => !findingsWithEffects.some(({ name, cluster }) => name === "lost-region" && cluster === region),
    );
    const limits = unchecked.length === 0 ? "" : `${pc.dim(`${uncheckedText(unchecked)}.`)}\n`;
    return [linesOf(appFindings), table, linesOf(otherFindings), healthy + limits]
      .filter((part) => part !== "")
      .join("\n");
  });
  // `SEVERITIES` starts with the most severe.
  if (findingsWithEffects.some(({ severity }) => SEVERITIES.indexOf(severity) <= SEVERITIES.indexOf(options.failOn)))
    process.exitCode = EXIT.findings;
}

function findingText(finding: Finding, options: CommonOptions): string {
  const { severity, text, impact, runbook } = finding;
  const step = nextStepOf(finding);
  const lines = [text, `${impact}.`, ...(step === undefined ? [] : [`${step}.`]), pc.dim(`See ${runbook}`)];
  return `${LABELS[severity]}  ${allOnSameFleet(lines.join(`\n${INDENT}`), options)}\n`;
}

function rowOf(figures: ClusterFigures): unknown[] {
  const { cluster, agents, ready, apps, ready_unknown: isUnknown } = figures;
  const colourIfKnown = ready === agents ? pc.green : pc.red;
  const colour = isUnknown ? pc.yellow : colourIfKnown;
  return [cluster, colour(`${isUnknown ? "?" : ready} of ${agents}`), apps ?? "?", backupText(figures)];
}

/**
 * Describes how far the backup is behind. The checkpoint's age is only a fallback, because an idle region's checkpoint
 * can be minutes old and still have every write.
 */
function backupText({
  checkpoint_age_ms: ageMs,
  checkpoint_waiting_ms: waitingMs,
  refused,
  checkpoint_unknown,
}: ClusterFigures): string {
  if (ageMs === null) return (refused ?? checkpoint_unknown) === true ? "?" : "none";
  return waitingMs === null ? `last checkpoint ${ago(ageMs)}` : backlogText(waitingMs);
}
