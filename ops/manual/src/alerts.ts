/** The page of alerts, from the rules that Prometheus loads. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { CHECKOUT } from "@patina/testkit";
import { parse } from "yaml";
import { z } from "zod";
import { code, linkTo, page } from "./markdown.ts";

const RULES_FILE = "infra/observability/alerts.yaml";
const HEADINGS = { page: "Alerts that page you", ticket: "Alerts that open a ticket" };

const RULE = z.object({
  alert: z.string(),
  expr: z.string(),
  for: z.string().optional(),
  labels: z.object({ severity: z.enum(["page", "ticket"]) }),
  annotations: z.object({ summary: z.string(), description: z.string() }),
});
const RULES = z.object({ groups: z.array(z.object({ rules: z.array(RULE) })) });

type Rule = z.infer<typeof RULE>;

export function readAlertRules(): Rule[] {
  return RULES.parse(parse(readFileSync(join(CHECKOUT, RULES_FILE), "utf8"))).groups.flatMap(({ rules }) => rules);
}

export function alertsPage(): string {
  const rules = readAlertRules();
  return page("Alerts", RULES_FILE, [
    `These are the Prometheus alerts in ${code(RULES_FILE)}. ` +
      "[Monitoring](../operate/monitoring.md#what-should-page-you) shows how to load them. Prometheus fills in the " +
      "words in italics.",
    ...Object.entries(HEADINGS).flatMap(([severity, heading]) => [
      `## ${heading}`,
      ...rules.filter(({ labels }) => labels.severity === severity).flatMap(sectionOf),
    ]),
  ]);
}

function sectionOf({ alert, expr, for: delay, annotations: { summary, description } }: Rule): string[] {
  const text = `${summary} ${description}`
    .replaceAll(/\{\{ \$value \| humanizeDuration \}\}/g, "*duration*")
    .replaceAll(/\{\{ \$value \| humanize1024 \}\}B/g, "*size*")
    .replaceAll(/\{\{ \$(?:labels\.)?(\w+) \}\}/g, "*$1*")
    .replaceAll(/ops\/[\w/-]+\.md(#[\w-]+)?/g, (path) => linkTo(path));
  const when = delay === undefined ? `as soon as ${code(expr)} holds` : `when ${code(expr)} has held for ${delay}`;
  return [`### ${alert}`, text, `The alert fires ${when}.`];
}
