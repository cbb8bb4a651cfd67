/** Shows findings with one cause as one. A finding only ever goes below one that is at least as severe, so no problem is hidden. */
import { lossOf } from "./conditions.js";
import { GLOBAL } from "./facts.js";
import { type Finding, findingOf, titleOf } from "./finding.js";
import { type FindingName, kindOf, SEVERITIES } from "./kinds.js";
import { someOf } from "./words.js";

/** So many silent agents may each have their own cause, and their own advice. */
const SILENT_APART_MAX = 3;
const NAMED_MAX = 5;

const OF_BACKUP = ["refused-checkpoint", "waiting-changes", "old-checkpoint"] as const;
/** By cause, what it causes in its own cluster. The deepest cause stands first. */
type Effects = readonly (readonly [FindingName, readonly FindingName[]])[];
const STORE_EFFECTS: Effects = [
  ["unreadable-store", ["failing-checkpoints", ...OF_BACKUP]],
  ["foreign-store", OF_BACKUP],
  ["failing-checkpoints", OF_BACKUP],
  ["refused-checkpoint", OF_BACKUP],
  ["waiting-changes", ["old-checkpoint"]],
];
const EFFECTS: Effects = [...STORE_EFFECTS, ["conflicting-schema", ["schema-file"]]];
const OF_LOSS: readonly string[] = ["silent-agent", "silent-region", "uncounted-apps"] satisfies FindingName[];
/** Agents of other clusters report these about a lost region, and name it. */
const OF_LOST_REGION: readonly string[] = ["lost-region", "partial-catalog"] satisfies FindingName[];

export function byCause(findings: readonly Finding[], clusters: readonly string[]): Finding[] {
  const losses = findings.filter(({ name, cluster, subject }) => name === lossOf(cluster) && subject === cluster);
  const running = new Set(clusters.filter((cluster) => !losses.some((it) => it.cluster === cluster)));
  const firsts = new Map(findings.toReversed().map((it) => [`${it.cluster} ${it.name}`, it]));
  const causeOf = (it: Finding): Finding | undefined => {
    const own = (name: string): Finding | undefined => firsts.get(`${it.cluster} ${name}`);
    if (losses.includes(it)) return own("waiting-agents");
    const causes = EFFECTS.flatMap(([cause, effects]) =>
      cause !== it.name && effects.some((name) => name === it.name) ? (own(cause) ?? []) : [],
    );
    return [lossBehind(it, losses, running), ...causes].find(
      (cause) => cause !== undefined && rankOf(cause) <= rankOf(it),
    );
  };
  const below = new Map<Finding | undefined, Finding[]>();
  for (const it of findings) append(below, causeOf(it), it);
  const treeOf = (it: Finding): Finding => ({ ...it, effects: (below.get(it) ?? []).map(treeOf) });
  return joinRepeats((below.get(undefined) ?? []).map(treeOf));
}

/** Whether the finding says that the backup is behind, or cannot be used. */
export function isOfBackup(name: string): boolean {
  const others: readonly FindingName[] = ["separate-store", "unrestorable-backup", "waiting-agents"];
  return [...STORE_EFFECTS.map(([cause]) => cause), ...OF_BACKUP, ...others].some((it) => it === name);
}

export function rankOf({ severity }: Pick<Finding, "severity">): number {
  return SEVERITIES.indexOf(severity);
}

function lossBehind(it: Finding, losses: readonly Finding[], running: ReadonlySet<string>): Finding | undefined {
  if (OF_LOSS.includes(it.name)) return losses.find(({ cluster }) => cluster === it.cluster);
  if (it.name === "unreachable-routers") return losses.find(({ cluster }) => cluster === GLOBAL);
  if (!OF_LOST_REGION.includes(it.name)) return undefined;
  // A report that also names a running region says more than the loss does.
  const words = it.detail.split(/[\s,:;]+/);
  return words.some((word) => running.has(word)) ? undefined : losses.find(({ cluster }) => words.includes(cluster));
}

/** Every agent of a cluster reports its tokens, its store and its schema in the same words. */
function joinRepeats(findings: readonly Finding[]): Finding[] {
  const alike = new Map<string, Finding[]>();
  for (const it of findings) {
    const isSilent = it.name === "silent-agent";
    append(alike, `${it.cluster} ${it.name} ${it.severity} ${isSilent ? "" : it.detail || it.text}`, it);
  }
  return [...alike.values()].flatMap((same) => {
    const [first] = same;
    const apartMax = first?.name === "silent-agent" ? SILENT_APART_MAX : 1;
    return first === undefined || same.length <= apartMax ? same : joined(first, same);
  });
}

function joined({ name, cluster, subject, severity, detail, runbook }: Finding, same: readonly Finding[]): Finding {
  const agents = same.reduce((sum, it) => sum + it.count, 0);
  const names = someOf(
    same
      .filter((it) => it.count === 1)
      .slice(0, NAMED_MAX)
      .map((it) => it.subject),
    agents,
  );
  const title = titleOf(cluster, subject, agents, kindOf(name)[1]);
  const words =
    name === "silent-agent"
      ? { text: `${title}: ${names}`, detail: names }
      : {
          text: `${cluster} ${names}: ${name === "unready-agent" ? "not ready: " : ""}${detail}`,
          detail,
        };
  return { ...findingOf(name, cluster, { agent: cluster, severity, runbook, count: agents, ...words }), effects: same };
}

function append<K>(lists: Map<K, Finding[]>, key: K, finding: Finding): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [finding]);
  else list.push(finding);
}
