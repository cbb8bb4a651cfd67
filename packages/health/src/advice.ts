/**
 * Tells the operator what a finding (an entry of `patina status`) means for traffic, and what to do about it. Each kind
 * of finding has a remedy with placeholders, which are filled in here so that the command runs as printed. For example,
 * `patina workers resume NAME CLUSTER` becomes `patina workers resume iad-2 --region iad`.
 */
import { GLOBAL } from "./facts.ts";
import { kindOf, MEMBERS as LIST_AGENTS_REMEDY } from "./kinds.ts";

interface Advice {
  readonly impact: string;
  readonly remedy: string;
  readonly runbook: string;
}

/**
 * The usual impact of these findings concerns a worker's machines. A router has none, so it gets `ROUTER_IMPACT`
 * instead.
 */
const SINGLE_ROUTER_KINDS = new Set([
  "silent-agent",
  "unheard-member",
  "expired-certificate",
  "shut-out",
  "blocked-datagrams",
  "overloaded-host",
]);
const ROUTER_IMPACT = "Traffic is not affected as long as another router is healthy";

/**
 * The impact, remedy and runbook of a kind of finding in one cluster. If the remedy needs an agent's name and none is
 * given, it advises listing the agents instead.
 */
export function adviceOf(name: string, cluster: string, agent?: string): Advice {
  const { remedy: template, runbook, impact } = kindOf(name);
  const lacksAgentName = agent === undefined && template.includes(" NAME ");
  const remedy = remedyIn(cluster, lacksAgentName ? LIST_AGENTS_REMEDY : template);
  return {
    impact: cluster === GLOBAL && SINGLE_ROUTER_KINDS.has(name) ? ROUTER_IMPACT : impact,
    remedy: remedy.replace(" NAME ", () => ` ${shellWord(agent ?? "")} `),
    runbook: `ops/${runbook}`,
  };
}

/** Replaces the placeholder `CLUSTER` in a remedy with the flag that selects the cluster. */
export function remedyIn(cluster: string, remedy: string): string {
  return remedy.replace("CLUSTER", clusterFlag(cluster));
}

/** The flag that selects a cluster in a command. */
export function clusterFlag(cluster: string): string {
  return cluster === GLOBAL ? "--global" : `--region ${cluster}`;
}

/**
 * A shell expression for a backtick. Messages enclose commands in backticks, so a command cannot contain a literal one.
 */
const BACKTICK = String.raw`'"$(printf '\140')"'`;

/** Quotes a name, so that a command with it can be pasted. */
export function shellWord(name: string): string {
  if (/^[\w.:-]+$/.test(name)) return name;
  // Nothing can be escaped within single quotes, so both replacements close the quotes and open them again.
  const escaped = name.replaceAll("'", "'\\''").replaceAll("`", BACKTICK);
  return `'${escaped}'`;
}
