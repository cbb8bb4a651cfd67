/** Turns what the clients saw during a rollback into its figures and its verdict. */
import type { Span } from "../single-faults/judge.ts";
import { type Attempt, type Flaw, FLAWS, type Outcome, PICK_UP_MS, seconds, type Series } from "./attempts.ts";
import {
  figuresOfTrouble,
  isExcused,
  isFutile,
  isLastingByDesign,
  problemsOfTrouble,
  type Trouble,
} from "./trouble-judge.ts";

/** The bad data sends traffic to this port, on which nothing listens. */
export const BAD_PORT = 9;
/** A flaw has ended if no attempt has shown it for this long. */
export const QUIET_MS = 10_000;
/** A client that sends nothing for longer may have missed an outage. A writer can wait five seconds for a response. */
const IDLE_MAX_MS = 8000;
const NAME_COLUMNS = 52;
export const UNLEASED_APPS: readonly string[] = ["steady", "bad-unleased"];

/** It begins with the rollback's command. */
export interface Run extends Span {
  /** Which promises apply. The last release only serves as a baseline, so none apply to it. */
  readonly rule: "keep-leased" | "revert-leased" | "last-release";
  readonly commandEndedMs: number;
  readonly series: readonly Series[];
  /** What went wrong besides the attempts, such as a scheduler that exited. */
  readonly faults: readonly string[];
  readonly trouble?: Trouble;
}

/** The attempts of one series that have the same flaw. */
interface Finding extends Series, Span {
  readonly flaw: Flaw;
}

/** `running` has the ports of the app's machines, and is undefined for an app whose machines keep changing. */
export function outcomeOfLookup(
  answer: { readonly ports: readonly number[] } | { readonly errors: readonly string[] },
  running: readonly number[] | undefined,
): Outcome {
  const isRemoved = running?.length === 0;
  // A caller of a removed app gets no machine either way.
  if ("errors" in answer) return isRemoved ? {} : { flaw: "failed", detail: [...new Set(answer.errors)].join(", ") };
  const { ports } = answer;
  if (ports.includes(BAD_PORT)) return { flaw: "bad" };
  if (ports.length === 0) return isRemoved ? {} : { flaw: "absent" };
  if (running === undefined) return {};
  if (ports.some((port) => !running.includes(port))) return { flaw: "dead" };
  return running.every((port) => ports.includes(port)) ? {} : { flaw: "partial" };
}

/** The longest part of the span that contains none of these times. */
function longestGap(times: readonly number[], { fromMs, toMs }: Span): Span {
  const ends = [...times.filter((ms) => ms > fromMs && ms < toMs).sort((a, b) => a - b), toMs];
  const gaps = ends.map((ms, at) => ({ fromMs: ends[at - 1] ?? fromMs, toMs: ms }));
  return gaps.reduce((longest, gap) => (lengthOf(gap) > lengthOf(longest) ? gap : longest));
}

/** The longest time in which none of these writers got an acknowledgement. */
export function pauseOf(writers: readonly Series[], span: Span): Span {
  const acknowledged = writers.flatMap(({ attempts }) => attempts).filter(({ flaw }) => flaw === undefined);
  return longestGap(
    acknowledged.map(({ endedMs }) => endedMs),
    span,
  );
}

function lengthOf({ fromMs, toMs }: Span): number {
  return toMs - fromMs;
}

function findingsOf(run: Pick<Run, "series">): Finding[] {
  return run.series.flatMap((series) =>
    [...new Set(series.attempts.flatMap(({ flaw }) => flaw ?? []))].map((flaw) => {
      const attempts = series.attempts.filter((it) => it.flaw === flaw);
      const times = attempts.map(({ sentMs }) => sentMs);
      return { ...series, attempts, flaw, fromMs: Math.min(...times), toMs: Math.max(...times) };
    }),
  );
}

function isLasting({ toMs }: Finding, run: Run): boolean {
  return toMs > run.toMs - QUIET_MS;
}

function describe(finding: Finding, run: Run): string {
  const { app, client, kind, attempts, flaw, fromMs, toMs } = finding;
  const end = isLasting(finding, run) ? "the end" : seconds(toMs - run.fromMs);
  const details = [...new Set(attempts.flatMap(({ detail }) => detail ?? []))].join("; ");
  const text = `${app}, ${client}: ${attempts.length} ${kind}s ${FLAWS[flaw]}, from ${seconds(fromMs - run.fromMs)} to ${end}`;
  return details === "" || kind === "write" ? text : `${text} (${details})`;
}

/** Whether the manual tells the operator to expect this. */
function isExpected(finding: Finding, run: Run): boolean {
  const { kind, flaw, app, toMs } = finding;
  if (isLasting(finding, run)) return false;
  if (kind === "write" || flaw === "bad") return toMs <= run.commandEndedMs;
  // Reverted rows are wrong until their lease's holder has repaired them.
  const isReverted = run.rule === "revert-leased" && !UNLEASED_APPS.includes(app);
  return isReverted && flaw !== "absent" && toMs <= run.commandEndedMs + PICK_UP_MS;
}

function unexpectedOf(run: Run): Finding[] {
  const { trouble } = run;
  if (trouble === undefined) return findingsOf(run).filter((it) => !isExpected(it, run));
  return findingsOf({ series: without(run.series, (it, attempt) => isExcused(it, attempt, trouble)) });
}

function without(series: readonly Series[], isLeftOut: (series: Series, attempt: Attempt) => boolean): Series[] {
  return series.map((it) => ({ ...it, attempts: it.attempts.filter((attempt) => !isLeftOut(it, attempt)) }));
}

function faultsOf({ faults, trouble, series }: Run): string[] {
  return [...faults, ...(trouble === undefined ? [] : problemsOfTrouble(trouble, series))];
}

/** Why the run proves nothing. That counts for every release. */
function doubtsOf(run: Run): string[] {
  const idle = run.series.flatMap(({ app, client, attempts }) => {
    const idleMs = lengthOf(
      longestGap(
        attempts.map(({ sentMs }) => sentMs),
        run,
      ),
    );
    return idleMs > IDLE_MAX_MS ? `${app}, ${client}: sent nothing for ${seconds(idleMs)}` : [];
  });
  return findingsOf(run).some(({ flaw }) => flaw === "bad") ? idle : [...idle, "the bad data was never served"];
}

/** Empty if the run has passed. */
export function problemsOf(run: Run): string[] {
  if (run.rule === "last-release") return doubtsOf(run);
  return [...doubtsOf(run), ...faultsOf(run), ...unexpectedOf(run).map((it) => describe(it, run))];
}

/** The findings that do not fail the run, and then the figures. */
export function reportOf(run: Run): string[] {
  const { trouble } = run;
  const series = without(run.series, (it, attempt) => trouble !== undefined && isFutile(it, attempt, trouble));
  const findings = findingsOf({ series });
  const curable = findings.filter((it) => trouble === undefined || !isLastingByDesign(it, trouble));
  const share = (kind: Series["kind"], flaw: Flaw, client = ""): string => {
    const chosen = series.filter((it) => it.kind === kind && it.client.startsWith(client));
    const attempts = chosen.flatMap((it) => it.attempts);
    return `${attempts.filter((it) => it.flaw === flaw).length} of ${attempts.length}`;
  };
  const endOf = (chosen: readonly Finding[]): string =>
    chosen.some((it) => isLasting(it, run))
      ? "never"
      : seconds(Math.max(0, ...chosen.map(({ toMs }) => toMs - run.fromMs)));
  const writers = run.series.filter(({ kind }) => kind === "write");
  const healthy = writers.filter(({ client }) => trouble?.hosts.includes(client) !== true);
  const healthyPauseMs = Math.max(...healthy.map((it) => lengthOf(pauseOf([it], run))));
  const lookups = run.series.filter(({ kind }) => kind === "lookup").flatMap(({ attempts }) => attempts);
  const wasStopped = trouble !== undefined && trouble.command.status === undefined;
  const figures: (readonly [string, string])[] = [
    ...["HAProxy", "example proxy", "plain DNS client"].map(
      (it) => [`Failed requests, ${it}`, share("request", "failed", it)] as const,
    ),
    ...(["failed", "absent", "dead", "partial"] as const).map(
      (it) => [`Lookups that ${FLAWS[it]}`, share("lookup", it)] as const,
    ),
    ["Slowest lookup", seconds(lookups.reduce((ms, it) => Math.max(ms, it.endedMs - it.sentMs), 0))],
    ...writers.map((it) => [`Time without writes at ${it.client}`, seconds(lengthOf(pauseOf([it], run)))] as const),
    ["Time without writes at any agent", seconds(lengthOf(pauseOf(writers, run)))],
    ...(trouble === undefined || healthy.length === 0
      ? []
      : [["Time without writes at the healthy workers", seconds(healthyPauseMs)] as const]),
    ["Time until the bad data is no longer served", endOf(findings.filter(({ flaw }) => flaw === "bad"))],
    ["Time until every client is right", endOf(curable)],
    ...(trouble === undefined ? [] : figuresOfTrouble(trouble, writers, run.fromMs)),
    ["Duration of the command", `${seconds(run.commandEndedMs - run.fromMs)}${wasStopped ? ", and then stopped" : ""}`],
    ["Duration of the measurement", seconds(lengthOf(run))],
  ];
  const problems = problemsOf(run);
  const notes = [...findings.map((it) => describe(it, run)), ...faultsOf(run)].filter((it) => !problems.includes(it));
  return [...notes.sort(), "", ...figures.map(([name, value]) => `${name.padEnd(NAME_COLUMNS)}${value}`)];
}
