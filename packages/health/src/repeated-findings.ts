/**
 * Merges findings (the entries of `patina status`) that differ only in their agent. For example, all agents of a
 * cluster report an expiring token, a failing store or a schema conflict in the same words. The operator then sees one
 * entry, such as "iad iad-1, iad-2, iad-3: …", with the original findings nested under it as its `effects`.
 */
import { REGION_WIDE } from "./agent-findings.ts";
import { type Finding, findingOf, titleOf } from "./finding.ts";
import { type FindingName, kindOf } from "./kinds.ts";
import { abbreviatedList } from "./words.ts";

const UNREACHABLE_AGENT: FindingName = "silent-agent";
/** Up to this many unreachable agents are listed separately, because each may have its own cause and remedy. */
const SEPARATE_UNREACHABLE_MAX = 3;
const NAMED_MAX = 5;

type Group = [Finding, ...Finding[]];

export function mergeRepeats(findings: readonly Finding[]): Finding[] {
  const groups = new Map<string, Group>();
  for (const finding of findings) {
    const key = groupKey(finding);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [finding]);
    else group.push(finding);
  }
  return [...groups.values()].flatMap((group) => {
    // In a divided region, each side has a coordinator.
    if (REGION_WIDE.includes(group[0].name)) return group[0];
    const separateMax = group[0].name === UNREACHABLE_AGENT ? SEPARATE_UNREACHABLE_MAX : 1;
    return group.length <= separateMax ? group : mergeGroup(group);
  });
}

function groupKey({ cluster, name, severity, detail, text }: Finding): string {
  // Unreachable agents are grouped whatever their text, which differs in details such as the outage's duration.
  const wording = name === UNREACHABLE_AGENT ? "" : detail || text;
  return `${cluster} ${name} ${severity} ${wording}`;
}

/** Builds one finding that is modelled on the group's first, but has the cluster's name in place of an agent's. */
function mergeGroup(group: Group): Finding {
  const [first] = group;
  const { name, cluster, severity, runbook } = first;
  const agentCount = group.reduce((sum, it) => sum + it.count, 0);
  // A finding's `subject` is its agent's name. One that already stands for several agents is counted, but not named.
  const agentNames = group.filter((it) => it.count === 1).map((it) => it.subject);
  const nameList = abbreviatedList(agentNames.slice(0, NAMED_MAX), agentCount);
  const { text, detail } = mergedWording(first, nameList, agentCount);
  const merged = findingOf(name, cluster, { agent: cluster, severity, runbook, count: agentCount, text, detail });
  return { ...merged, impact: mergedImpact(group), effects: group };
}

function mergedImpact([{ impact, cluster }, ...others]: Group): string {
  if (others.every((it) => it.impact === impact))
    return impact.replace(/^Its machines (?=are|receive)/, "Their machines ");
  return `To see which of them receive traffic, run \`patina workers list --region ${cluster}\``;
}

function mergedWording(first: Finding, nameList: string, agentCount: number): Pick<Finding, "text" | "detail"> {
  const { name, cluster, subject, detail } = first;
  if (name === UNREACHABLE_AGENT) {
    const title = titleOf(cluster, subject, agentCount, kindOf(name).title);
    return { text: `${title}: ${nameList}`, detail: nameList };
  }
  // The detail of an unready agent has only the reasons.
  const prefix = name === "unready-agent" ? "not ready: " : "";
  return { text: `${cluster} ${nameList}: ${prefix}${detail}`, detail };
}
