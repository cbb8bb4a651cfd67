/** `patina status`: the state of a whole fleet on one screen. It gathers facts, and prints what the judge finds in them. */
import { EXIT } from "@patina/base";
import { APPS, ago, backlogText, type Finding, judgeFleet, nextStepOf, withEffects } from "@patina/health";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { print, renderTable } from "../output.js";
import { type CommonOptions, fleetToRead, withCommon } from "./options.js";
import type { Figures } from "./status-cluster.js";
import { lookAtFleet } from "./status-fleet.js";

export function addStatus(program: Command): void {
  withCommon(
    program.command("status").description("show the state of the whole fleet, and what needs attention"),
  ).action(status);
}

/** Exits with 7 if the judge finds a problem. Warnings and notes change nothing. */
async function status(options: CommonOptions): Promise<void> {
  const { seen, hurt } = await lookAtFleet(await fleetToRead(options));
  const findings = judgeFleet({ clusters: seen.map(({ facts }) => facts), hurt });
  const all = withEffects(findings);
  const clusters = seen.map(({ figures }) => {
    const isOwn = ({ cluster }: Finding): boolean => cluster === figures.cluster;
    const textsOf = (isProblem: boolean): string[] =>
      all.flatMap((it) => (isOwn(it) && (it.severity === "problem") === isProblem ? it.text : []));
    return { ...figures, problems: textsOf(true), warnings: textsOf(false), findings: findings.filter(isOwn) };
  });
  print(options.output, clusters, () => {
    const linesOf = (isOfApps: boolean): string =>
      findings.flatMap((it) => ((it.subject === APPS) === isOfApps ? findingText(it) : [])).join("");
    const table = renderTable(
      ["cluster", "agents ready", "apps", "backup"],
      clusters.filter((it) => it.standalone !== true).map(rowOf),
    );
    return [linesOf(true), table, linesOf(false)].filter((part) => part !== "").join("\n");
  });
  if (all.some(({ severity }) => severity === "problem")) process.exitCode = EXIT.findings;
}

function findingText(finding: Finding): string {
  const { severity, text, runbook } = finding;
  const step = nextStepOf(finding);
  const level = severity === "problem" ? pc.red("problem") : pc.yellow("warning");
  return `${level}  ${text}\n         ${step === undefined ? "" : `${step}. `}${pc.dim(`See ${runbook}`)}\n`;
}

function rowOf(figures: Figures): unknown[] {
  const { cluster, agents, ready, apps, ready_unknown: isUnknown } = figures;
  const colour = isUnknown ? pc.yellow : ready === agents ? pc.green : pc.red;
  return [cluster, colour(`${isUnknown ? "?" : ready} of ${agents}`), apps ?? "?", backupText(figures)];
}

/** The age stands in only where no agent says whether changes wait: an idle region's checkpoint is minutes old, and complete. */
function backupText({
  checkpoint_age_ms: ageMs,
  checkpoint_waiting_ms: waitingMs,
  refused,
  checkpoint_unknown,
}: Figures): string {
  if (ageMs === null) return (refused ?? checkpoint_unknown) === true ? "?" : "none";
  return waitingMs === null ? `last checkpoint ${ago(ageMs)}` : backlogText(waitingMs);
}
