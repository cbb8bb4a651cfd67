/** Works out what each interface should say about an app, from the one answer that all of them should agree on. */
import type { Interface } from "./interface-answers.ts";

/**
 * What happens to each app once the fault has begun:
 * - `running`: its machine `old` is replaced by `new`.
 * - `new`: it gets its first machine.
 * - `deleted`: it loses its only machine.
 * - `local`: its machine in iad stops. Its machine `far` in fra keeps running, if the fleet has that region.
 */
export const APPS = ["running", "new", "deleted", "local"] as const;
export type App = (typeof APPS)[number];

export interface Situation {
  /** The answer about each app. */
  readonly answers: Readonly<Record<App, string>>;
  /** The agent is a worker that has no current source for its own region. */
  readonly isOutdated?: boolean;
  readonly isRouter?: boolean;
}

interface Question extends Situation {
  readonly over: Interface;
  readonly app: App;
}

interface Difference {
  readonly reason: string;
  /** Returns the answer that the interface gives instead, or undefined if the difference does not apply. */
  readonly instead: (answer: string, question: Question) => string | undefined;
}

const OF_ONE_REGION: readonly Interface[] = ["service.consul", "region watch", "consul", "prometheus"];
const WITH_ONE_EMPTY_ANSWER: readonly Interface[] = ["query.consul", "service.consul", "xds", "consul", "prometheus"];

/** The only ways in which interfaces may differ. They apply in this order. */
const DIFFERENCES: readonly Difference[] = [
  {
    reason: "Prometheus scrapes a local app in every region, so a router needs no caller's region.",
    instead: (_answer, { over, app, isRouter }) =>
      over === "prometheus" && app === "local" && isRouter ? "far" : undefined,
  },
  {
    reason: "At a worker, it covers only the worker's region, so it needs no router to rule an app out.",
    instead: (answer, { over, isOutdated, isRouter }) =>
      answer === "unknown" && OF_ONE_REGION.includes(over) && !isOutdated && !isRouter ? "absent" : undefined,
  },
  {
    reason: "Its released format has no `unknown`. It says what the replica had, and how long ago.",
    instead: (answer, { over }) => (answer === "unknown" && over === "region watch" ? "absent" : undefined),
  },
  {
    reason: "An error would freeze the targets of all apps in the scrape job, so it lists those that it knows.",
    instead: (answer, { over }) => (answer === "unknown" && over === "prometheus" ? "absent" : undefined),
  },
  {
    reason: "Its protocol has one answer for an absent app and for an app without endpoints.",
    instead: (answer, { over }) =>
      ["absent", "empty"].includes(answer) && WITH_ONE_EMPTY_ANSWER.includes(over) ? "none" : undefined,
  },
];

/** Returns the interface's answer, and the numbers of the differences that have led to it. */
export function expectedOf(question: Question): { readonly text: string; readonly notes: readonly number[] } {
  let text = question.answers[question.app];
  const notes: number[] = [];
  for (const [n, { instead }] of DIFFERENCES.entries()) {
    const other = instead(text, question);
    if (other === undefined) continue;
    text = other;
    notes.push(n + 1);
  }
  return { text, notes };
}

/** Aligns the rows, and lists the differences below them. */
export function formatTable(rows: readonly (readonly string[])[]): string {
  const widthOf = (column: number): number => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  const lines = rows.map((row) => row.map((cell, column) => cell.padEnd(widthOf(column))).join("  "));
  return [...lines, "", ...DIFFERENCES.map(({ reason }, n) => `[${n + 1}] ${reason}`)].join("\n");
}
