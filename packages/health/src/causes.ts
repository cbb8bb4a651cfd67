/**
 * Groups findings (the entries of `patina status`) so that one fault appears as one entry. A finding is nested under
 * the finding that causes it: for example, an old checkpoint goes under an unreadable store. Identical findings from
 * several agents are merged. A finding is only ever nested under one that is at least as severe, so no problem is
 * hidden.
 */
import { lossOf } from "./conditions.js";
import { GLOBAL } from "./facts.js";
import { type Finding, findingOf, titleOf } from "./finding.js";
import { type FindingName, kindOf, SEVERITIES } from "./kinds.js";
import { someOf } from "./words.js";

/** Up to this many unreachable agents are listed separately, because each may have its own cause and remedy. */
const SEPARATE_UNREACHABLE_MAX = 3;
const NAMED_MAX = 5;

const BACKUP_SYMPTOMS = ["refused-checkpoint", "waiting-changes", "old-checkpoint"] as const;
/** Pairs of a cause and the findings that it produces in the same cluster. The root causes come first. */
type Effects = readonly (readonly [FindingName, readonly FindingName[]])[];
const STORE_EFFECTS: Effects = [
  ["unreadable-store", ["failing-checkpoints", ...BACKUP_SYMPTOMS]],
  ["foreign-store", BACKUP_SYMPTOMS],
  ["failing-checkpoints", BACKUP_SYMPTOMS],
  ["refused-checkpoint", BACKUP_SYMPTOMS],
  ["waiting-changes", ["old-checkpoint"]],
];
const EFFECTS: Effects = [...STORE_EFFECTS, ["conflicting-schema", ["schema-file"]]];
const EFFECTS_IN_LOST_CLUSTER: readonly string[] = [
  "silent-agent",
  "silent-region",
  "uncounted-apps",
] satisfies FindingName[];
/** Agents of other clusters report these findings about a lost region, with the region's name in the text. */
const REPORTS_OF_LOST_REGION: readonly string[] = ["lost-region", "partial-catalog"] satisfies FindingName[];

/** Returns the top-level findings, each with the findings that it causes in `effects`. */
export function byCause(findings: readonly Finding[], clusters: readonly string[]): Finding[] {
  // A finding means that a whole cluster is lost only if its subject is the cluster, rather than one agent.
  const losses = findings.filter(({ name, cluster, subject }) => name === lossOf(cluster) && subject === cluster);
  const runningClusters = new Set(clusters.filter((cluster) => !losses.some((it) => it.cluster === cluster)));
  const firstByClusterAndName = new Map(findings.toReversed().map((it) => [`${it.cluster} ${it.name}`, it]));
  const causeOf = (it: Finding): Finding | undefined => {
    const inSameCluster = (name: string): Finding | undefined => firstByClusterAndName.get(`${it.cluster} ${name}`);
    // A lost cluster has only one known cause: its agents are waiting for their data.
    if (losses.includes(it)) return inSameCluster("waiting-agents");
    const causes = EFFECTS.flatMap(([cause, effects]) =>
      cause !== it.name && effects.some((name) => name === it.name) ? (inSameCluster(cause) ?? []) : [],
    );
    return [lossBehind(it, losses, runningClusters), ...causes].find(
      (cause) => cause !== undefined && rankOf(cause) <= rankOf(it),
    );
  };
  // The findings without a cause are collected under the key `undefined`, and become the top level.
  const effectsByCause = new Map<Finding | undefined, Finding[]>();
  for (const it of findings) append(effectsByCause, causeOf(it), it);
  const treeOf = (it: Finding): Finding => ({ ...it, effects: (effectsByCause.get(it) ?? []).map(treeOf) });
  return joinRepeats((effectsByCause.get(undefined) ?? []).map(treeOf));
}

/** Whether the finding says that the backup is behind, or cannot be used. */
export function isOfBackup(name: string): boolean {
  const others: readonly FindingName[] = ["separate-store", "unrestorable-backup", "waiting-agents"];
  return [...STORE_EFFECTS.map(([cause]) => cause), ...BACKUP_SYMPTOMS, ...others].some((it) => it === name);
}

/** The sort key of a finding's severity. A lower rank is more severe. */
export function rankOf({ severity }: Pick<Finding, "severity">): number {
  return SEVERITIES.indexOf(severity);
}

/** Finds the loss of a whole cluster that explains the finding, if there is one. */
function lossBehind(
  it: Finding,
  losses: readonly Finding[],
  runningClusters: ReadonlySet<string>,
): Finding | undefined {
  if (EFFECTS_IN_LOST_CLUSTER.includes(it.name)) return losses.find(({ cluster }) => cluster === it.cluster);
  if (it.name === "unreachable-routers") return losses.find(({ cluster }) => cluster === GLOBAL);
  if (!REPORTS_OF_LOST_REGION.includes(it.name)) return undefined;
  // If the text also names a running region, the loss explains only part of it, so the finding stays separate.
  const words = it.detail.split(/[\s,:;]+/);
  return words.some((word) => runningClusters.has(word))
    ? undefined
    : losses.find(({ cluster }) => words.includes(cluster));
}

/**
 * Merges findings that differ only in their agent. For example, all agents of a cluster report an expiring token, a
 * failing store or a schema conflict in the same words.
 */
function joinRepeats(findings: readonly Finding[]): Finding[] {
  const alike = new Map<string, Finding[]>();
  for (const it of findings) {
    // Unreachable agents are grouped whatever their text, which differs in details such as the outage's duration.
    const isSilent = it.name === "silent-agent";
    append(alike, `${it.cluster} ${it.name} ${it.severity} ${isSilent ? "" : it.detail || it.text}`, it);
  }
  return [...alike.values()].flatMap((group) => {
    const [first] = group;
    const separateMax = first?.name === "silent-agent" ? SEPARATE_UNREACHABLE_MAX : 1;
    return first === undefined || group.length <= separateMax ? group : joined(first, group);
  });
}

/** Builds one finding for a group, modelled on the group's first finding. The originals become its `effects`. */
function joined({ name, cluster, subject, severity, detail, runbook }: Finding, group: readonly Finding[]): Finding {
  const agents = group.reduce((sum, it) => sum + it.count, 0);
  const names = someOf(
    group
      .filter((it) => it.count === 1)
      .slice(0, NAMED_MAX)
      .map((it) => it.subject),
    agents,
  );
  const [, kindTitle] = kindOf(name);
  const title = titleOf(cluster, subject, agents, kindTitle);
  const words =
    name === "silent-agent"
      ? { text: `${title}: ${names}`, detail: names }
      : {
          text: `${cluster} ${names}: ${name === "unready-agent" ? "not ready: " : ""}${detail}`,
          detail,
        };
  return {
    ...findingOf(name, cluster, { agent: cluster, severity, runbook, count: agents, ...words }),
    effects: group,
  };
}

function append<K>(lists: Map<K, Finding[]>, key: K, finding: Finding): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [finding]);
  else list.push(finding);
}
