/**
 * Renders the text output of `patina apps explain` for an operator on call. The verdict comes first, followed by the
 * endpoints, the latest changes and the next steps. Empty sections are omitted.
 *
 * `facts` has the result of a lookup, the app's history, and each region's own report on the app (`says`). `advice` has
 * the conclusions that were drawn from them.
 */
import { changeTextWithWeights, type Endpoint, formatAddress } from "@patina/endpoints";
import { ago, duration } from "@patina/health";
import { pc } from "../colours.js";
import { renderTable } from "../output.js";
import type { Advice } from "./explain-advice.js";
import { type ExplainFacts, type ExplainQuestion, HISTORY_DAYS } from "./explain-facts.js";
import { hasIndexFault, indexText } from "./explain-index.js";
import { isOnUnreachableWorker, isUnreachableRegion } from "./explain-verdict.js";
import { beforeAndAfter } from "./history.js";

export interface Layout extends ExplainQuestion {
  readonly verbose?: boolean;
}

export const CHANGES_SHOWN = 5;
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

export function explainText(facts: ExplainFacts, advice: Advice, layout: Layout, nowMs: number): string {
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

function tableOfSome(head: readonly string[], rows: readonly (readonly unknown[])[], total: number): string {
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
  const table = tableOfSome(["region", "machine", "address", "worker", "checked by"], rows, facts.endpoints.length);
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
function excludedText({ regions }: ExplainFacts, shownMax: number): string {
  const machines = regions.flatMap(({ region, says: report }) =>
    (report?.not_passing_machines ?? []).map((it) => ({ region, ...it })),
  );
  const faulty = machines.filter(({ cause }) => cause !== undefined);
  const stopped = machines.filter(({ cause }) => cause === undefined);
  const shown = [...faulty, ...stopped].slice(0, shownMax);
  const rows = shown.map(({ region, address, id, why }) => [region, id, address, why]);
  const total = regions.reduce((sum, { says: report }) => sum + (report?.not_passing ?? 0), 0);
  return tableOfSome(["region", "machine", "address", "reason"], rows, total);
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
  // "No change" can be claimed only for the period that every region's history covers.
  const sinceMs = Math.max(nowMs - HISTORY_DAYS * 86_400_000, ...regions.map((it) => Date.parse(it.complete_since)));
  const where = missing.length === 0 ? "" : " in the other regions";
  return [
    tableOfSome(["when", "region", "machine", "change", "address"], rows, changes.length),
    ...missing.map(({ region, reason }) => `The history of ${region} is unavailable: ${reason}\n`),
    rows.length === 0 && regions.length > 0
      ? `No change was recorded${where} in the past ${duration(nowMs - sinceMs)}.\n`
      : "",
  ].join("");
}
