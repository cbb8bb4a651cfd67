/**
 * Turns the facts about one cluster into findings, the entries of `patina status`. The facts were gathered by an
 * observer: the command, a router or an agent. For example, a checkpoint that is 20 minutes old becomes the finding
 * `old-checkpoint`. Each function below checks one area, and `judgeFleet` then groups and sorts the results.
 *
 * `findingOf` fills in the default severity, title and remedy of the named kind of finding.
 */
import { agentStateFindings, refusalFindings, selfReportedFindings } from "./agent-findings.ts";
import { contactFindings } from "./contact-findings.ts";
import type { ClusterFacts, Restore } from "./facts.ts";
import { type Finding, findingOf } from "./finding.ts";
import type { FindingName } from "./kinds.ts";
import { hostImpact } from "./traffic.ts";
import { count, duration, shortList } from "./words.ts";

/** How long changes may wait for a backup. This matches the alert PatinaCheckpointBehind. */
const WAITING_MS_MAX = 60_000;
/** How old the newest checkpoint may be. This matches the alert PatinaCheckpointOld. */
const CHECKPOINT_OLD_MS = 600_000;
const ABSENT: readonly string[] = ["silent-agent", "unheard-member"] satisfies FindingName[];
const EXPECTED_DURING_SWITCH: readonly string[] = [...ABSENT, "divided-cluster"];

/** The text of each finding that applies. A finding whose fact is absent has no text, and is not reported. */
type TextsByFinding = Partial<Record<FindingName, string | undefined>>;

export function findingsOfCluster(facts: ClusterFacts): Finding[] {
  const { cluster, agents } = facts;
  const findings = [
    ...contactFindings(facts),
    ...agents.flatMap((agent) => [...agentStateFindings(cluster, agent), ...refusalFindings(facts, agent)]),
    ...membershipFindings(facts),
    ...backupFindings(facts),
    ...observerFindings(facts),
    ...unreachedFindings(facts),
    ...agents.flatMap((agent) => selfReportedFindings(cluster, agent)),
  ];
  return facts.isSwitching === true ? explainedBySwitch(cluster, findings) : findings;
}

/** During a restore, the generations cannot gossip, and agents of 0.7.0 restart. That is no reason to remove a host. */
function explainedBySwitch(cluster: string, findings: Finding[]): Finding[] {
  const rest = findings.filter(({ name }) => !EXPECTED_DURING_SWITCH.includes(name));
  if (rest.length === findings.length || rest.some(({ name }) => name === "pending-restore")) return rest;
  const absent = findings.flatMap(({ name, subject }) => (ABSENT.includes(name) ? subject : []));
  const names = absent.length === 0 ? "" : ` (${shortList([...new Set(absent)])})`;
  const text = `${cluster} is being restored, and some of its agents are not back yet${names}. Writes may be refused until they are`;
  return [...findingsFromTexts(cluster, { "pending-restore": text }), ...rest];
}

function membershipFindings({ cluster, revoked = [], unheard = [], cut: partition }: ClusterFacts): Finding[] {
  const findings: Finding[] = [];
  for (const agent of revoked) {
    const text = `${cluster} ${agent} was revoked, but is still running`;
    findings.push(findingOf("revoked-agent", cluster, { agent, text }));
  }
  for (const { name: agent, removal: removalCommand, traffic } of unheard) {
    const remedy = `If that host is permanently gone, run \`${removalCommand}\``;
    const text = `${cluster} is waiting for ${agent}, which it has not heard from. ${remedy}`;
    findings.push(findingOf("unheard-member", cluster, { agent, remedy, text, ...hostImpact(traffic) }));
  }
  if (partition !== undefined) {
    const divided = `${cluster} is divided: ${partition.by} cannot reach ${partition.names.join(", ")}`;
    const text = `${divided}, so their rows differ. Check the network and the gossip port between them`;
    findings.push(findingOf("divided-cluster", cluster, { text, detail: text }));
  }
  return findings;
}

function backupFindings(facts: ClusterFacts): Finding[] {
  const { cluster, backup, waiting: waitReason, pendingRestore, unstartedRestore } = facts;
  const texts: TextsByFinding = {
    "waiting-agents": waitReason && `${cluster} has agents that are waiting for their data, because ${waitReason}`,
    "pending-restore": pendingRestore && pendingText(cluster, pendingRestore),
    "unstarted-restore":
      unstartedRestore && `${restoreText(cluster, unstartedRestore)}. Each agent carries it out when it starts`,
  };
  const lagMs = backup?.waitingMs ?? 0;
  if (lagMs > WAITING_MS_MAX) texts["waiting-changes"] = `the backup of ${cluster} is ${duration(lagMs)} behind`;
  const ageMs = backup?.ageMs ?? 0;
  if (ageMs > CHECKPOINT_OLD_MS) {
    texts["old-checkpoint"] = `the newest checkpoint of ${cluster} is ${duration(ageMs)} old`;
  }
  return findingsFromTexts(cluster, texts);
}

export function pendingText(cluster: string, restore: Restore): string {
  return `${restoreText(cluster, restore)}. Its agents switch to that generation's checkpoint as soon as they can, and save later writes as salvage`;
}

/** Each restore opens a new generation, which is a numbered period of the cluster's data. */
function restoreText(cluster: string, { generation, by, reason, at }: Restore): string {
  const when = at === null ? "" : ` at ${at}`;
  return `a restore of ${cluster} is pending: ${by} opened generation ${generation}${when} (${reason})`;
}

/** Findings about the observer itself, such as agents or a store that it cannot reach. */
function observerFindings(facts: ClusterFacts): Finding[] {
  const { cluster, storeFailure, refusal, ownEnding: certificateWarning, partialView } = facts;
  const unread = `the store of ${cluster} cannot be read from here, so it is unknown whether its agents are waiting for a checkpoint`;
  const unchecked = `${cluster} refuses this credential, so only the readiness of its agents is checked`;
  return findingsFromTexts(cluster, {
    "partial-view": partialView && `other regions may be missing from this report, because ${partialView}`,
    "unread-store": storeFailure && `${unread}: ${storeFailure}`,
    "unchecked-cluster": refusal && `${unchecked}: ${refusal}`,
    "expiring-clients": certificateWarning && `${cluster}: ${certificateWarning}`,
  });
}

function unreachedFindings({ cluster, unreached }: ClusterFacts): Finding[] {
  if (unreached === undefined) return [];
  const { agents, seenBy, isUnasked, isReportMissing } = unreached;
  const why = isUnasked === true ? "cannot be asked through a local socket" : "this host cannot reach";
  const source = seenBy === undefined ? "unknown" : `as ${seenBy} sees it`;
  const text = `${cluster} has ${count(agents, "agent")} that ${why}, so their state is ${source}`;
  // No request to an unasked agent has failed. If one is down, the local agent's report gives that its own finding.
  const isExpected = isUnasked === true && isReportMissing !== true;
  return [findingOf("unreached-agents", cluster, { text, detail: text, ...(isExpected && { severity: "note" }) })];
}

function findingsFromTexts(cluster: string, texts: TextsByFinding): Finding[] {
  const findings: Finding[] = [];
  for (const [name, text] of Object.entries(texts)) {
    if (text !== undefined) findings.push(findingOf(name, cluster, { text, detail: text }));
  }
  return findings;
}
