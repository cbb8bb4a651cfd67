/** Turns what the clients saw during a rollback into its figures and its verdict. */
import type { Span } from "../single-faults/judge.ts";
import {
  type Attempt,
  type Flaw,
  FLAWS,
  type Outcome,
  PICK_UP_MS,
  seconds,
  type Series,
  SWITCHED_WITHIN_MS,
} from "./attempts.ts";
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
/** A client that sends nothing for longer may have missed an outage. */
const IDLE_MAX_MS = 8000;
/** How long an agent holds a write for its switch, before it responds with `not-ready`. */
const WRITE_HELD_MS = 3000;
/** How long an agent may wait for the holders of its leases after its switch. */
const SETTLING_MS = 10_000;
const NAME_COLUMNS = 52;
export const UNLEASED_APPS: readonly string[] = ["steady", "bad-unleased"];

/** It begins with the rollback's command. */
export interface Run extends Span {
  /** Which promises apply. */
  readonly rule: "keep-leased" | "revert-leased";
  readonly commitMs: number;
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
  answer: { readonly ports: readonly number[] } | { readonly error: string },
  running: readonly number[] | undefined,
): Outcome {
  const isRemoved = running?.length === 0;
  // A caller of a removed app gets no machine either way.
  if ("error" in answer) return isRemoved ? {} : { flaw: "failed", detail: answer.error };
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

/** The longest time in which this writer got no acknowledgement, including its own pause between two writes. */
function pauseOf({ attempts }: Series, span: Span): number {
  const times = attempts.flatMap(({ flaw, endedMs }) => (flaw === undefined ? endedMs : []));
  return lengthOf(longestGap(times, span));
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

/** The times count from the commit. */
function describe(finding: Finding, run: Run): string {
  const { app, client, kind, attempts, flaw, fromMs, toMs } = finding;
  const end = isLasting(finding, run) ? "the end" : seconds(toMs - run.commitMs);
  const details = [...new Set(attempts.flatMap(({ detail }) => detail ?? []))].join("; ");
  const text = `${app}, ${client}: ${attempts.length} ${kind}s ${FLAWS[flaw]}, from ${seconds(fromMs - run.commitMs)} to ${end}`;
  return details === "" ? text : `${text} (${details})`;
}

/** Whether the manual tells the operator to expect this attempt's flaw. */
function isExpected(series: Series, attempt: Attempt, { rule, commitMs, trouble }: Run): boolean {
  const { flaw, sentMs } = attempt;
  if (trouble !== undefined && isExcused(series, attempt, trouble)) return true;
  if (flaw === "bad") return sentMs <= commitMs + SWITCHED_WITHIN_MS;
  if (attempt.detail === "not-ready" && attempt.endedMs - sentMs >= WRITE_HELD_MS)
    return sentMs <= commitMs + SWITCHED_WITHIN_MS;
  // Reverted rows are wrong until their lease's holder has repaired them.
  const isReverted = rule === "revert-leased" && series.kind !== "write" && !UNLEASED_APPS.includes(series.app);
  return isReverted && flaw !== "absent" && sentMs <= commitMs + SETTLING_MS + PICK_UP_MS;
}

function unexpectedOf(run: Run): Finding[] {
  return findingsOf({ series: without(run.series, (it, attempt) => isExpected(it, attempt, run)) });
}

function without(series: readonly Series[], isLeftOut: (series: Series, attempt: Attempt) => boolean): Series[] {
  return series.map((it) => ({ ...it, attempts: it.attempts.filter((attempt) => !isLeftOut(it, attempt)) }));
}

function faultsOf({ faults, trouble, series }: Run): string[] {
  return [...faults, ...(trouble === undefined ? [] : problemsOfTrouble(trouble, series))];
}

/** A writer waits for each response, and is not idle meanwhile. */
function idleMsOf({ kind, attempts }: Series, { fromMs, toMs }: Span): number {
  const inSpan = attempts.filter(({ sentMs }) => sentMs < toMs).toSorted((a, b) => a.sentMs - b.sentMs);
  const idleFrom = inSpan.map(({ sentMs, endedMs }) => Math.max(fromMs, kind === "write" ? endedMs : sentMs));
  const idleUntil = [...inSpan.map(({ sentMs }) => sentMs), toMs];
  return Math.max(...idleUntil.map((ms, at) => ms - (idleFrom[at - 1] ?? fromMs)));
}

/** Why the run proves nothing. */
function doubtsOf(run: Run): string[] {
  const idle = run.series.flatMap((series) => {
    const { app, client } = series;
    const idleMs = idleMsOf(series, run);
    return idleMs > IDLE_MAX_MS ? `${app}, ${client}: sent nothing for ${seconds(idleMs)}` : [];
  });
  return findingsOf(run).some(({ flaw }) => flaw === "bad") ? idle : [...idle, "the bad data was never served"];
}

/** Empty if the run has passed. */
export function problemsOf(run: Run): string[] {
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
      : seconds(Math.max(0, ...chosen.map(({ toMs }) => toMs - run.commitMs)));
  const writers = run.series.filter(({ kind }) => kind === "write");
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
    ...writers.map((it) => [`Time without writes at ${it.client}`, seconds(pauseOf(it, run))] as const),
    ["From the commit until the bad data is gone", endOf(findings.filter(({ flaw }) => flaw === "bad"))],
    ["From the commit until every client is right", endOf(curable)],
    ...(trouble === undefined ? [] : figuresOfTrouble(trouble, writers)),
    ["Duration of the command until its commit", seconds(run.commitMs - run.fromMs)],
    ["Duration of the command", `${seconds(run.commandEndedMs - run.fromMs)}${wasStopped ? ", and then stopped" : ""}`],
    ["Duration of the measurement", seconds(lengthOf(run))],
  ];
  const problems = problemsOf(run);
  const notes = findings.map((it) => describe(it, run)).filter((it) => !problems.includes(it));
  return [...notes.sort(), "", ...figures.map(([name, value]) => `${name.padEnd(NAME_COLUMNS)}${value}`)];
}
