/**
 * Reports where the rule for local apps is not in force. Each cluster keeps its own record of the apps whose lookups stay
 * in the caller's region, so a cluster can lack a pattern that others have. A client can then be sent to another
 * region's database.
 */
import { shellWord } from "./advice.ts";
import { type ClusterFacts, GLOBAL, type SomeNames } from "./facts.ts";
import { conjugateForCount, type Finding, findingOf } from "./finding.ts";
import { abbreviatedList, shortList } from "./words.ts";

/** The most patterns in a suggested command. If more are missing, the finding names them after that command has run. */
const SUGGESTED_MAX = 20;

export function hasLocalApps(clusters: readonly ClusterFacts[]): boolean {
  return clusters.some(({ localApps }) => (localApps?.patterns.length ?? 0) > 0);
}

export function localAppFindings(clusters: readonly ClusterFacts[]): Finding[] {
  if (!hasLocalApps(clusters)) return [];
  const changing = new Set(clusters.flatMap(({ localApps }) => localApps?.changing ?? []));
  const declared = new Set(clusters.flatMap(({ localApps }) => localApps?.patterns ?? []));
  const settled = [...declared].filter((pattern) => !changing.has(pattern)).sort();
  return clusters.flatMap((facts) => missingPatternFindings(facts, settled, clusters));
}

/**
 * Patina cannot tell an unfinished addition from an unfinished removal. It blames the cluster that lacks a pattern,
 * because adding one never sends writes to the wrong database.
 */
function missingPatternFindings(
  { cluster, localApps }: ClusterFacts,
  declared: readonly string[],
  clusters: readonly ClusterFacts[],
): Finding[] {
  const missing = localApps === undefined ? [] : declared.filter((it) => !localApps.patterns.includes(it));
  if (missing.length === 0) return [];
  const holders = clusters.filter((it) => it.localApps?.patterns.some((pattern) => missing.includes(pattern)));
  const where = shortList(holders.map((it) => labelOf(it.cluster)));
  const detail = `${shortList(missing)} ${conjugateForCount("is", missing.length)} declared local in ${where}, but not in ${labelOf(cluster)}`;
  const suggested = missing.slice(0, SUGGESTED_MAX);
  const remedy = `Run \`${localAppsCommand("add", suggested)}\`. If you meant to end the rule, run \`${localAppsCommand("remove", suggested)}\` instead`;
  const impact =
    cluster === GLOBAL
      ? "Lookups at the routers can return any region's machines for these apps, and a new region would lack the rule too"
      : `Lookups in ${cluster} can return another region's machines for these apps`;
  return [findingOf("missing-local-apps", cluster, { text: detail, detail, remedy, impact })];
}

/** Continues a finding's impact, to explain why it names apps that may be healthy in another region. */
export function noFailoverSentence(local: SomeNames | undefined): string {
  if (local === undefined || local.count === 0) return "";
  const subject = `${abbreviatedList(local.names, local.count)} ${conjugateForCount("is", local.count)}`;
  return `. Because ${subject} local, each region is judged by itself, and no other region takes over`;
}

export function localAppsCommand(verb: "add" | "remove", patterns: readonly string[]): string {
  const endOfFlags = patterns.some((it) => it.startsWith("-")) ? "-- " : "";
  const words = endOfFlags + patterns.map(shellWord).join(" ");
  return verb === "add" ? `patina apps local add ${words}` : `patina apps local remove ${words}`;
}

function labelOf(cluster: string): string {
  return cluster === GLOBAL ? "the global tier" : cluster;
}
