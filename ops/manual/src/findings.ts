/** The page of findings, from the catalogue that `patina status` uses. */
import { ALERTED_SEVERITIES, type FindingName, KINDS } from "@patina/health";
import { IN_NO_METRIC, MEANINGS } from "./finding-meanings.ts";
import { code, linkTo, page, table } from "./markdown.ts";

export function findingsPage(): string {
  const sections = Object.entries(MEANINGS).flatMap(([heading, meanings]) => {
    const rows = Object.entries(meanings).map(([name, meaning]) => {
      const [severity, , remedy, runbook] = KINDS[name as FindingName];
      return [code(name), severity, metricsOf(name), meaning, `${remedy}. See ${linkTo(`ops/${runbook}`)}.`];
    });
    return [`## ${heading}`, table(["Finding", "Severity", "Metrics", "Meaning", "Remedy"], rows)];
  });
  return page("Findings", "packages/health/src/kinds.ts or ops/manual/src/finding-meanings.ts", [
    "These are all the findings of `patina status` and the dashboard. " +
      "[Monitoring](../operate/monitoring.md#findings) explains their severities. In a remedy, `CLUSTER` stands for " +
      "`--region REGION` or `--global`, and `NAME` for the agent's name.",
    "The Metrics column says whether a finding appears in both `patina_findings` and `patina_conditions`, only in " +
      "`patina_conditions`, or in neither. The [alerts](alerts.md) `PatinaProblem` and `PatinaSetupFault` cover only " +
      "the findings that appear in both.",
    ...sections,
  ]);
}

function metricsOf(name: string): string {
  if (name in ALERTED_SEVERITIES) return "both";
  return IN_NO_METRIC.has(name) ? "neither" : "conditions";
}
