/** One finding, as the judge gives it to every interface. */
import { GLOBAL } from "./facts.js";
import { kindOf, MEMBERS, type Severity } from "./kinds.js";
import { count } from "./words.js";

export interface Finding {
  readonly name: string;
  readonly severity: Severity;
  readonly cluster: string;
  /** An agent, the cluster, or `apps`. */
  readonly subject: string;
  /** How many agents or apps it is about. */
  readonly count: number;
  /** A few words for a headline. */
  readonly title: string;
  /** What the title leaves out. */
  readonly detail: string;
  /** Both in one sentence, as `patina status` prints it. */
  readonly text: string;
  /** Whether traffic is affected, and how. */
  readonly impact: string;
  readonly remedy: string;
  readonly runbook: string;
  /** The apps that it names, so that the page can link to them. */
  readonly apps?: readonly string[];
  /** The findings that it causes, and the same finding at other agents. */
  readonly effects: readonly Finding[];
}

export type Particulars = Pick<Finding, "text"> &
  Partial<Pick<Finding, "severity" | "count" | "title" | "detail" | "impact" | "remedy" | "runbook" | "apps">> & {
    readonly agent?: string;
  };

export const APPS = "apps";

export function findingOf(name: string, cluster: string, { agent, ...own }: Particulars): Finding {
  const [severity, title] = kindOf(name);
  const isOne = agent !== undefined && (own.count ?? 1) === 1;
  return {
    name,
    severity,
    cluster,
    subject: agent ?? cluster,
    count: 1,
    title:
      agent === undefined
        ? `${cluster === GLOBAL ? "The global tier" : cluster} ${title}`
        : titleOf(cluster, agent, own.count ?? 1, title),
    detail: "",
    ...adviceOf(name, cluster, isOne ? workerOf(agent) : undefined),
    ...own,
    ...withOwnRunbook(own),
    effects: [],
  };
}

/** A kind with several causes has several runbooks. An agent then ends its text with the right one, which replaces the kind's. */
const OWN_RUNBOOK = /[.:;,]? [Ss]ee (ops\/[\w/-]+\.md(?:#[\w-]+)?)\.?$/;

export function runbookIn(text: string): { readonly runbook?: string } {
  const runbook = OWN_RUNBOOK.exec(text)?.[1];
  return runbook === undefined ? {} : { runbook };
}

function withOwnRunbook({ text, detail = "" }: Particulars): Partial<Finding> {
  return { ...runbookIn(text), text: text.replace(OWN_RUNBOOK, ""), detail: detail.replace(OWN_RUNBOOK, "") };
}

/** A router has no machines, so these findings mean something else in the global tier. */
const OF_ONE_ROUTER = new Set([
  "silent-agent",
  "unheard-member",
  "expired-certificate",
  "shut-out",
  "blocked-datagrams",
  "overloaded-host",
]);
const ROUTER_IMPACT = "Traffic is not affected as long as another router is healthy";

/** What a kind of finding means in one cluster. If the remedy needs an agent's name and there is none, it lists the agents instead. */
export function adviceOf(
  name: string,
  cluster: string,
  agent?: string,
): Pick<Finding, "impact" | "remedy" | "runbook"> {
  const [, , general, runbook, impact] = kindOf(name);
  const remedy = remedyIn(cluster, agent === undefined && general.includes(" NAME ") ? MEMBERS : general);
  return {
    impact: cluster === GLOBAL && OF_ONE_ROUTER.has(name) ? ROUTER_IMPACT : impact,
    remedy: remedy.replace(" NAME ", () => ` ${shellWord(agent ?? "")} `),
    runbook: `ops/${runbook}`,
  };
}

export function remedyIn(cluster: string, remedy: string): string {
  return remedy.replace("CLUSTER", clusterFlag(cluster));
}

/** The flag that selects a cluster in a command. */
export function clusterFlag(cluster: string): string {
  return cluster === GLOBAL ? "--global" : `--region ${cluster}`;
}

export function titleOf(cluster: string, agent: string, agents: number, predicate: string): string {
  const [place, noun] = cluster === GLOBAL ? ["the global tier", "router"] : [cluster, "worker"];
  return `${agents === 1 ? agent : count(agents, noun)} in ${place} ${agreeing(predicate, agents)}`;
}

const PLURALS: Readonly<Record<string, string>> = { is: "are", has: "have", does: "do" };

/** `is down` for one, and `are down` for more. */
export function agreeing(predicate: string, subjects: number): string {
  if (subjects === 1) return predicate;
  return predicate.replace(/^\w+/, (verb) => PLURALS[verb] ?? verb.replace(/s$/, "")).replace(/\bits\b/, "their");
}

/** The worker's name within an agent's label. */
export function workerOf(label: string): string {
  return label.replace(/ \(node \w{8}( at \S+)?\)$/, "");
}

/** Messages put commands between backticks, so a name's own backtick is spelt out. */
const BACKTICK = String.raw`'"$(printf '\140')"'`;

/** Quotes a name, so that a command with it can be pasted. */
export function shellWord(name: string): string {
  return /^[\w.:-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''").replaceAll("`", BACKTICK)}'`;
}

/** The findings with all their effects, as a flat list. */
export function withEffects(findings: readonly Finding[]): Finding[] {
  return findings.flatMap((it) => [it, ...withEffects(it.effects)]);
}

/** Undefined if the text has a command of its own, which is more exact than the general remedy. */
export function nextStepOf({ text, remedy }: Finding): string | undefined {
  return /\bpatina [a-z]/.test(text) ? undefined : remedy;
}
