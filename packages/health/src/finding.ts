/**
 * Defines a finding: one problem, warning or note, as `patina status`, the dashboard and the metrics receive it.
 * `findingOf` builds a finding from the defaults of its kind (see `kinds.ts`) and the details of the case. The other
 * helpers word its title, and fill names into its remedy so that commands run as printed.
 */
import { GLOBAL } from "./facts.js";
import { kindOf, MEMBERS, type Severity } from "./kinds.js";
import { count } from "./words.js";

export interface Finding {
  readonly name: string;
  readonly severity: Severity;
  readonly cluster: string;
  /** What the finding is about: an agent's name, the cluster's name, or `apps`. */
  readonly subject: string;
  /** How many agents or apps it is about. */
  readonly count: number;
  /** A few words for a headline. */
  readonly title: string;
  /** What the title leaves out. */
  readonly detail: string;
  /** The title and the detail in one sentence, as `patina status` prints it. */
  readonly text: string;
  /** Whether traffic is affected, and how. */
  readonly impact: string;
  readonly remedy: string;
  readonly runbook: string;
  /** The apps that the finding names, so that the dashboard can link to them. */
  readonly apps?: readonly string[];
  /** The findings that it causes, and the same finding at other agents. */
  readonly effects: readonly Finding[];
}

/** The details of one case, which override the defaults of the finding's kind. */
export type FindingDetails = Pick<Finding, "text"> &
  Partial<Pick<Finding, "severity" | "count" | "title" | "detail" | "impact" | "remedy" | "runbook" | "apps">> & {
    readonly agent?: string;
  };

export const APPS = "apps";

/** Builds a finding about `agent`, or about the whole cluster if no agent is given. */
export function findingOf(name: string, cluster: string, { agent, ...overrides }: FindingDetails): Finding {
  const [severity, title] = kindOf(name);
  const isAboutOneAgent = agent !== undefined && (overrides.count ?? 1) === 1;
  const clusterLabel = cluster === GLOBAL ? "The global tier" : cluster;
  return {
    name,
    severity,
    cluster,
    subject: agent ?? cluster,
    count: 1,
    title: agent === undefined ? `${clusterLabel} ${title}` : titleOf(cluster, agent, overrides.count ?? 1, title),
    detail: "",
    ...adviceOf(name, cluster, isAboutOneAgent ? workerOf(agent) : undefined),
    ...overrides,
    ...withOwnRunbook(overrides),
    effects: [],
  };
}

/**
 * Matches a trailing "See ops/….md". If a kind of finding has several causes, the agent ends its text with the right
 * runbook, which replaces the kind's default.
 */
const OWN_RUNBOOK = /[.:;,]? [Ss]ee (ops\/[\w/-]+\.md(?:#[\w-]+)?)\.?$/;

export function runbookIn(text: string): { readonly runbook?: string } {
  const runbook = OWN_RUNBOOK.exec(text)?.[1];
  return runbook === undefined ? {} : { runbook };
}

/** Moves a trailing runbook reference out of the text and the detail, and into the field `runbook`. */
function withOwnRunbook({ text, detail = "" }: FindingDetails): Partial<Finding> {
  return { ...runbookIn(text), text: text.replace(OWN_RUNBOOK, ""), detail: detail.replace(OWN_RUNBOOK, "") };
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
export function adviceOf(
  name: string,
  cluster: string,
  agent?: string,
): Pick<Finding, "impact" | "remedy" | "runbook"> {
  const [, , remedyTemplate, runbook, impact] = kindOf(name);
  const remedy = remedyIn(cluster, agent === undefined && remedyTemplate.includes(" NAME ") ? MEMBERS : remedyTemplate);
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

/** Words a title such as `iad-1 in iad is stopped`, or `3 workers in iad are stopped` for several agents. */
export function titleOf(cluster: string, agent: string, agents: number, predicate: string): string {
  const [place, noun] = cluster === GLOBAL ? ["the global tier", "router"] : [cluster, "worker"];
  return `${agents === 1 ? agent : count(agents, noun)} in ${place} ${agreeing(predicate, agents)}`;
}

const PLURALS: Readonly<Record<string, string>> = { is: "are", has: "have", does: "do" };

/** Makes a predicate agree with the number of its subjects: `is down` for one, and `are down` for several. */
export function agreeing(predicate: string, subjects: number): string {
  if (subjects === 1) return predicate;
  return predicate.replace(/^\w+/, (verb) => PLURALS[verb] ?? verb.replace(/s$/, "")).replace(/\bits\b/, "their");
}

/** Extracts the worker name from an agent's label, which may end with its node and address in parentheses. */
export function workerOf(label: string): string {
  return label.replace(/ \(node \w{8}( at \S+)?\)$/, "");
}

/**
 * A shell expression for a backtick. Messages enclose commands in backticks, so a command cannot contain a literal one.
 */
const BACKTICK = String.raw`'"$(printf '\140')"'`;

/** Quotes a name, so that a command with it can be pasted. */
export function shellWord(name: string): string {
  return /^[\w.:-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''").replaceAll("`", BACKTICK)}'`;
}

/** The findings with all their effects, as a flat list. */
export function withEffects(findings: readonly Finding[]): Finding[] {
  return findings.flatMap((it) => [it, ...withEffects(it.effects)]);
}

/**
 * The remedy to print after a finding. Undefined if the text already has a command, which is more specific than the
 * general remedy.
 */
export function nextStepOf({ text, remedy }: Finding): string | undefined {
  return /\bpatina [a-z]/.test(text) ? undefined : remedy;
}
