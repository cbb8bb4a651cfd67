/**
 * Groups findings (the entries of `patina status`) so that one fault appears as one entry. A finding is nested under
 * the finding that causes it: for example, an old checkpoint goes under an unreadable store. Identical findings from
 * several agents are merged. So that no problem is hidden, a cause must be at least as severe as its effect. Only a
 * lost cluster goes under its cause, `waiting-agents`, without that comparison.
 */
import { lossFindingName } from "./contact-findings.ts";
import { GLOBAL } from "./facts.ts";
import type { Finding } from "./finding.ts";
import { type FindingName, SEVERITIES } from "./kinds.ts";
import { mergeRepeats } from "./repeated-findings.ts";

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
/** An agent that cannot switch to restored data may stay behind for long, and cannot gossip with the agents that have. */
const MISSED_RESTORE = ["blocked-restore", "left-behind"] as const;
const GOSSIP_SYMPTOMS = ["divided-cluster", "stalled-replication", "silent-seeds"] as const;
const EFFECTS: Effects = [
  ...STORE_EFFECTS,
  ...MISSED_RESTORE.map((cause) => [cause, ["pending-restore", ...GOSSIP_SYMPTOMS]] as const),
  ["conflicting-schema", ["schema-file"]],
];
/** Unlike `EFFECTS`, these are explained only at the agent that has missed the restore. */
const EFFECTS_OF_OWN_MISSED_RESTORE: readonly string[] = [
  "unready-agent",
  "unheard-member",
  "unreadable-store",
] satisfies FindingName[];
const EFFECTS_IN_LOST_CLUSTER: readonly string[] = [
  "silent-agent",
  "silent-region",
  "uncounted-apps",
] satisfies FindingName[];
/** Agents of other clusters report these findings about a lost region, with the region's name in the text. */
const REPORTS_OF_LOST_REGION: readonly string[] = ["lost-region", "partial-catalog"] satisfies FindingName[];

/** Returns the top-level findings, each with the findings that it causes in `effects`. */
export function nestUnderCauses(findings: readonly Finding[], clusters: readonly string[]): Finding[] {
  const index = indexFindings(findings, clusters);
  const topLevel: Finding[] = [];
  const effectsByCause = new Map<Finding, Finding[]>();
  for (const finding of findings) {
    const cause = findCause(finding, index);
    if (cause === undefined) {
      topLevel.push(finding);
      continue;
    }
    const effects = effectsByCause.get(cause) ?? [];
    effects.push(finding);
    effectsByCause.set(cause, effects);
  }
  const nestEffects = (finding: Finding): Finding => {
    const effects = effectsByCause.get(finding) ?? [];
    return { ...finding, effects: effects.map(nestEffects) };
  };
  return mergeRepeats(topLevel.map(nestEffects));
}

interface FindingIndex {
  /** The findings that say that a whole cluster is lost, which means that it does not respond. */
  readonly losses: readonly Finding[];
  readonly runningClusters: ReadonlySet<string>;
  readonly missedRestores: readonly Finding[];
  readonly firstByClusterAndName: ReadonlyMap<string, Finding>;
}

function indexFindings(findings: readonly Finding[], clusters: readonly string[]): FindingIndex {
  // If the subject of `lost-region` is an agent, the finding only says that this agent cannot reach some region.
  const losses = findings.filter((it) => it.name === lossFindingName(it.cluster) && it.subject === it.cluster);
  const runningClusters = new Set(clusters.filter((cluster) => !losses.some((it) => it.cluster === cluster)));
  // A map keeps the last entry for a key, so the list is reversed.
  const firstByClusterAndName = new Map(findings.toReversed().map((it) => [`${it.cluster} ${it.name}`, it]));
  const missedRestores = findings.filter(({ name }) => MISSED_RESTORE.some((it) => it === name));
  return { losses, runningClusters, missedRestores, firstByClusterAndName };
}

/** Looks for a lost cluster that explains the finding, and then for a cause in the table `EFFECTS`. */
function findCause(finding: Finding, index: FindingIndex): Finding | undefined {
  const inSameCluster = (name: FindingName): Finding | undefined =>
    index.firstByClusterAndName.get(`${finding.cluster} ${name}`);
  // A lost cluster has only one known cause: its agents have started empty, and are waiting to restore a backup.
  if (index.losses.includes(finding)) return inSameCluster("waiting-agents");

  const candidates = [findExplainingLoss(finding, index)];
  if (EFFECTS_OF_OWN_MISSED_RESTORE.includes(finding.name))
    candidates.push(
      index.missedRestores.find((it) => it.cluster === finding.cluster && it.subject === finding.subject),
    );
  for (const [causeName, effectNames] of EFFECTS) {
    if (causeName === finding.name) continue;
    if (effectNames.some((name) => name === finding.name)) candidates.push(inSameCluster(causeName));
  }
  const isSevereEnough = (cause: Finding): boolean => severityRank(cause) <= severityRank(finding);
  return candidates.find((cause) => cause !== undefined && isSevereEnough(cause));
}

/** If fra is lost, that explains both "fra-1 does not answer" and an agent in iad reporting "cannot reach fra". */
function findExplainingLoss(finding: Finding, { losses, runningClusters }: FindingIndex): Finding | undefined {
  if (EFFECTS_IN_LOST_CLUSTER.includes(finding.name)) return losses.find(({ cluster }) => cluster === finding.cluster);
  if (finding.name === "unreachable-routers") return losses.find(({ cluster }) => cluster === GLOBAL);
  if (!REPORTS_OF_LOST_REGION.includes(finding.name)) return undefined;
  const words = finding.detail.split(/[\s,:;]+/);
  // If the text also names a running region, the loss explains only part of it, so the finding stays separate.
  if (words.some((word) => runningClusters.has(word))) return undefined;
  return losses.find(({ cluster }) => words.includes(cluster));
}

/** Whether the finding says that the backup is behind, or cannot be used. */
export function isOfBackup(name: string): boolean {
  const others: readonly FindingName[] = ["separate-store", "unrestorable-backup", "waiting-agents"];
  return [...STORE_EFFECTS.map(([cause]) => cause), ...BACKUP_SYMPTOMS, ...others].some((it) => it === name);
}

/** The sort key of a finding's severity. A lower rank is more severe. */
export function severityRank({ severity }: Pick<Finding, "severity">): number {
  return SEVERITIES.indexOf(severity);
}
