/**
 * Defines a finding: one problem, warning or note, as `patina status`, the dashboard and the metrics receive it.
 * `findingOf` builds a finding from the defaults of its kind (see `kinds.ts`) and the details of the case. For example,
 * the kind `silent-agent` and the agent `iad-2` give the title "iad-2 in iad does not answer".
 */
import { printable } from "@patina/base";
import { adviceOf } from "./advice.ts";
import { GLOBAL } from "./facts.ts";
import { kindOf, type Severity } from "./kinds.ts";
import { count } from "./words.ts";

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

/** The subject of all findings about apps. */
export const APPS = "apps";

/** Builds a finding about `agent`, or about the whole cluster if no agent is given. */
export function findingOf(name: string, cluster: string, { agent, ...overrides }: FindingDetails): Finding {
  const { severity, title: predicate } = kindOf(name);
  const agentCount = overrides.count ?? 1;
  const isAboutOneAgent = agent !== undefined && agentCount === 1;
  const clusterLabel = cluster === GLOBAL ? "The global tier" : cluster;
  return onOneLine({
    name,
    severity,
    cluster,
    subject: agent ?? cluster,
    count: 1,
    title: agent === undefined ? `${clusterLabel} ${predicate}` : titleOf(cluster, agent, agentCount, predicate),
    detail: "",
    ...adviceOf(name, cluster, isAboutOneAgent ? workerOf(agent) : undefined),
    ...overrides,
    ...extractRunbook(overrides),
    effects: [],
  });
}

/** A finding quotes errors and names from outside, whose line breaks could imitate further findings. */
function onOneLine(finding: Finding): Finding {
  const texts = (["title", "detail", "text", "impact", "remedy"] as const).map((key) => [key, printable(finding[key])]);
  return { ...finding, ...Object.fromEntries(texts) };
}

/**
 * Matches a trailing "See ops/….md". If a kind of finding has several causes, the agent ends its text with the right
 * runbook, which replaces the kind's default.
 */
const TRAILING_RUNBOOK = /[.:;,]? [Ss]ee (ops\/[\w/-]+\.md(?:#[\w-]+)?)\.?$/;

export function runbookIn(text: string): { readonly runbook?: string } {
  const runbook = TRAILING_RUNBOOK.exec(text)?.[1];
  return runbook === undefined ? {} : { runbook };
}

/** Moves a trailing runbook reference out of the text and the detail, and into the field `runbook`. */
function extractRunbook({ text, detail = "" }: FindingDetails): Partial<Finding> {
  return { ...runbookIn(text), text: text.replace(TRAILING_RUNBOOK, ""), detail: detail.replace(TRAILING_RUNBOOK, "") };
}

/** Words a title such as `iad-1 in iad is stopped`, or `3 workers in iad are stopped` for several agents. */
export function titleOf(cluster: string, agent: string, agents: number, predicate: string): string {
  const [place, noun] = cluster === GLOBAL ? ["the global tier", "router"] : [cluster, "worker"];
  return `${agents === 1 ? agent : count(agents, noun)} in ${place} ${conjugateForCount(predicate, agents)}`;
}

const PLURALS: Readonly<Record<string, string>> = { is: "are", has: "have", does: "do" };

/** Makes a predicate agree with the number of its subjects: `is down` for one, and `are down` for several. */
export function conjugateForCount(predicate: string, subjects: number): string {
  if (subjects === 1) return predicate;
  // The first word is the verb. A regular verb loses its "s": "shares its name" becomes "share their name".
  return predicate.replace(/^\w+/, (verb) => PLURALS[verb] ?? verb.replace(/s$/, "")).replace(/\bits\b/, "their");
}

/** Extracts the worker name from an agent's label, which may end with its node and address in parentheses. */
export function workerOf(label: string): string {
  return label.replace(/ \(node \w{8}( at \S+)?\)$/, "");
}

/** The findings with all their effects, as a flat list. */
export function flattenFindings(findings: readonly Finding[]): Finding[] {
  return findings.flatMap((it) => [it, ...flattenFindings(it.effects)]);
}

/**
 * The remedy to print after a finding. Undefined if the text already has a command, which is more specific than the
 * general remedy.
 */
export function nextStepOf({ text, remedy }: Finding): string | undefined {
  return /\bpatina [a-z]/.test(text) ? undefined : remedy;
}
