/**
 * Formats the results of `patina verify`: a table with one row per agent, the details of any differences, and a line
 * about the global index. A digest is a sum of row hashes, and a bucket is a part of a table with its own digest. In a
 * scrub, an agent has checked its stored digests against its rows.
 */
import { printable } from "@patina/base";
import { agentsDifferingFromMajority, type Disconnection, type IndexCheck, isIndexCorrect } from "@patina/operator";
import { pc } from "../colours.js";
import { renderTable } from "../output.js";
import { staleIndexHints } from "./ghosts.js";
import type { ClusterCheck, VerifyFlags } from "./verify-replicas.js";

/** The maximum number of differing buckets or disconnections in text output. JSON output has all of them. */
const SHOWN_MAX = 10;
const REMEDY =
  "--repair fixes rows that another program changed in the file. Rebuild an agent that still differs: ops/runbooks/lost-node.md";

export function replicaTable(clusters: readonly ClusterCheck[]): string {
  return renderTable(["cluster", "agent", "state", "digest", "gaps", "quarantined"], clusters.flatMap(agentRows));
}

function agentRows(check: ClusterCheck): unknown[][] {
  const verdict = check.differences === undefined ? pc.green("equal") : pc.red("differs");
  const hidesDigests = isChanging(check);
  return check.agents.map(({ agent, digest, gaps, quarantined }) => {
    const state = digest === undefined ? pc.red("no answer") : verdict;
    const digestText = digest && (hidesDigests ? "(changing)" : digest.slice(0, 16));
    return [check.cluster, agent, state, digestText, gaps, quarantined];
  });
}

/**
 * Whether the digests differed only because writes were still replicating. They are then hidden, since they would seem
 * to contradict the verdict "equal".
 */
function isChanging({ agents, differences }: ClusterCheck): boolean {
  return differences === undefined && new Set(agents.flatMap(({ digest }) => digest ?? [])).size > 1;
}

export function replicaDetails(clusters: readonly ClusterCheck[]): string {
  const changing = clusters.filter(isChanging).map(({ cluster }) => changingText(cluster));
  const findings = clusters.flatMap((cluster) => [...differenceTexts(cluster), ...scrubTexts(cluster)]);
  return [...changing, ...findings].join("");
}

function changingText(cluster: string): string {
  return `${cluster}: writes arrived during the check, so there is no single digest. No difference between the replicas persisted.\n`;
}

function differenceTexts({ cluster, differences }: ClusterCheck): string[] {
  if (differences === undefined) return [];
  const shown = differences.buckets.slice(0, SHOWN_MAX).map(({ table, bucket, sums }) => {
    const each = Object.entries(sums).map(([agent, sum]) => `${agent} ${sum?.slice(0, 8) ?? "none"}`);
    return `${cluster}: ${pc.red(`${table}, bucket ${bucket} differs`)}: ${each.join(", ")}\n`;
  });
  const lines = [...shown, ...more(differences.buckets.length)];
  // `sameHoldings` means that all agents have received the same transactions, so lag cannot explain the difference.
  if (!differences.sameHoldings) {
    lines.push(`${cluster}: ${pc.yellow("not all versions are everywhere yet")}: this may only be replication lag\n`);
    return lines;
  }
  const outliers = agentsDifferingFromMajority(differences);
  if (outliers.length > 0)
    lines.push(`${cluster}: ${pc.yellow(`different from the majority: ${outliers.join(", ")}`)}: ${REMEDY}\n`);
  return lines;
}

function scrubTexts({ cluster, scrubs = [] }: ClusterCheck): string[] {
  return scrubs.flatMap(({ agent, findings, error }) => {
    if (error !== undefined) return [];
    if (findings.length === 0) return [`${cluster}: ${agent}: ${pc.green("every row matches its digest")}\n`];
    const shown = findings.slice(0, SHOWN_MAX).map(({ table, bucket, expected, found }) => {
      const sums = `expected ${expected.slice(0, 8)}, found ${found.slice(0, 8)}`;
      return `${cluster}: ${agent}: ${pc.red(`${table}, bucket ${bucket}: rows do not match their digest`)}: ${sums}\n`;
    });
    return [...shown, ...more(findings.length)];
  });
}

function more(count: number): string[] {
  return count > SHOWN_MAX ? [pc.dim(`  and ${count - SHOWN_MAX} more: -o json has all of them\n`)] : [];
}

/** A ghost is an index entry for an app that the region does not have. A missing entry is the opposite. */
export function indexText(index: IndexCheck, flags: VerifyFlags): string {
  const { apps, ghosts, missing } = index;
  if (isIndexCorrect(index)) return `index: ${apps} apps, ${pc.green("exactly what the regions have")}\n`;
  const counts = pc.red(`${ghosts.length} ghosts, ${missing.length} missing`);
  const examples = [...ghosts, ...missing].slice(0, 10).map(printable).join(" ");
  return `index: ${counts}: ${examples}\n${staleIndexHints(index, flags).join("")}`;
}

export function disconnectionsText(disconnections: readonly Disconnection[]): string {
  if (disconnections.length === 0) return "";
  const lines = disconnections.slice(0, SHOWN_MAX).map(({ region, agent, reason }) => {
    const texts = {
      "no-heartbeat": `the router ${agent} gets no heartbeats from ${region}`,
      "region-unreachable": `the router ${agent} cannot reach ${region}`,
      "no-router-known": `the worker ${agent} of ${region} knows no router`,
      "routers-unreachable": `the worker ${agent} of ${region} cannot reach any router`,
    };
    return `  ${printable(texts[reason])}\n`;
  });
  if (disconnections.length > SHOWN_MAX) lines.push(`  and ${disconnections.length - SHOWN_MAX} more\n`);
  const remedy =
    "If you have added or replaced hosts, run `patina fleet renew --ssh`. Otherwise, check the network between them.";
  return `${pc.red("regions and routers do not all reach each other:")}\n${lines.join("")}${remedy}\n`;
}
