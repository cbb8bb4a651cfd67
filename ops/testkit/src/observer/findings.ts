/** Keeps what was wrong with the answers to each question, and adds it up. */
import { isBystander } from "./bystander.ts";
import type { Interface } from "./interfaces.ts";
import type { Gap } from "./probe.ts";

/** What one interface at one host got wrong about one app. */
export interface Finding {
  readonly interface: Interface;
  readonly host: string;
  readonly app: string;
  /** Machines that it listed while they did not run: their ids, or the endpoint where no machine ever was. */
  readonly dead: readonly string[];
  /** Machines that it left out while they ran. */
  readonly missing: readonly string[];
  /** The different ways in which it sent traffic to a wrong region, or in wrong shares. */
  readonly misrouted: readonly string[];
  readonly falseAges: number;
  readonly falseAbsences: number;
  /** The age of the oldest change that an answer lacked, or the longest time without an answer. */
  readonly lateSeconds: number;
  readonly wrongSeconds: number;
  readonly silentSeconds: number;
  /** Why it last gave no answer. */
  readonly error: string | undefined;
}

export interface Report {
  /** The number of different endpoints that any answer listed while they were dead. */
  readonly dead: number;
  /** The number of different endpoints that any answer left out. */
  readonly missing: number;
  /** The number of questions with an answer that sent traffic to a wrong region, or in wrong shares. */
  readonly misrouted: number;
  /** The time during which at least one question had no answer. */
  readonly silentSeconds: number;
  /** The number of answers that lacked a write, although it was older than the age that they stated. */
  readonly falseAges: number;
  /** The number of answers that called a running app absent. */
  readonly falseAbsences: number;
  /** The greatest `lateSeconds` of the bystander; 0 if it always was within the lag. */
  readonly bystanderLateSeconds: number;
  readonly findings: readonly Finding[];
}

export const FLAWLESS: Report = {
  dead: 0,
  missing: 0,
  misrouted: 0,
  silentSeconds: 0,
  falseAges: 0,
  falseAbsences: 0,
  bystanderLateSeconds: 0,
  findings: [],
};

export interface Verdict {
  readonly dead: readonly string[];
  readonly missing: readonly string[];
  /** Those of both lists whose write is older than the answer's stated age. */
  readonly olderThanAge?: readonly string[];
  readonly misrouted?: string | undefined;
  readonly isFalselyAbsent?: boolean;
  /** The age of the oldest start or end that the answer lacks. */
  readonly lateMs?: number;
  /** The regions that the answer says it lacks. Their machines still count as missing. */
  readonly gaps?: readonly Gap[];
  /** Why there was no answer. */
  readonly error?: string;
}

export interface Span {
  readonly fromMs: number;
  toMs: number;
}

export type Subject = Pick<Finding, "interface" | "host" | "app">;

interface Tally {
  readonly dead: Set<string>;
  readonly missing: Set<string>;
  readonly misrouted: Set<string>;
  readonly silences: Span[];
  wrongMs: number;
  lateMs: number;
  falseAges: number;
  falseAbsences: number;
  error?: string;
}

/** Whether the answer has exactly the running machines. */
export function isRight({ dead, missing, error }: Verdict): boolean {
  return dead.length + missing.length === 0 && error === undefined;
}

export class Findings {
  readonly #tallies = new Map<Subject, Tally>();

  /** The verdict counts for the whole span. `subject` is the same object for all verdicts on a question. */
  add(subject: Subject, verdict: Verdict, span: Span): void {
    if (isRight(verdict) && verdict.misrouted === undefined) return;
    const tally: Tally = this.#tallies.get(subject) ?? {
      dead: new Set(),
      missing: new Set(),
      misrouted: new Set(),
      silences: [],
      wrongMs: 0,
      lateMs: 0,
      falseAges: 0,
      falseAbsences: 0,
    };
    this.#tallies.set(subject, tally);
    for (const id of verdict.dead) tally.dead.add(id);
    for (const id of verdict.missing) tally.missing.add(id);
    if (verdict.misrouted !== undefined) tally.misrouted.add(verdict.misrouted);
    tally.falseAges += Math.sign(verdict.olderThanAge?.length ?? 0);
    tally.falseAbsences += Number(verdict.isFalselyAbsent === true);
    tally.lateMs = Math.max(tally.lateMs, verdict.lateMs ?? 0);
    if (verdict.error === undefined) {
      tally.wrongMs += span.toMs - span.fromMs;
    } else {
      tally.error = verdict.error;
      append(tally.silences, span);
    }
  }

  report(): Report {
    const findings = [...this.#tallies].map(([subject, tally]): Finding => {
      const { dead, missing, misrouted, silences, wrongMs, falseAges, falseAbsences, error } = tally;
      const lateMs = silences.reduce((most, { fromMs, toMs }) => Math.max(most, toMs - fromMs), tally.lateMs);
      const times = { lateSeconds: lateMs / 1000, wrongSeconds: wrongMs / 1000, silentSeconds: secondsOf(silences) };
      const wrong = { dead: [...dead], missing: [...missing], misrouted: [...misrouted] };
      return { ...subject, ...wrong, falseAges, falseAbsences, ...times, error };
    });
    return {
      dead: new Set(findings.flatMap(({ dead }) => dead)).size,
      missing: new Set(findings.flatMap(({ missing }) => missing)).size,
      misrouted: findings.filter(({ misrouted }) => misrouted.length > 0).length,
      silentSeconds: secondsOf([...this.#tallies.values()].flatMap(({ silences }) => silences)),
      falseAges: findings.reduce((sum, { falseAges }) => sum + falseAges, 0),
      falseAbsences: findings.reduce((sum, { falseAbsences }) => sum + falseAbsences, 0),
      bystanderLateSeconds: Math.max(
        0,
        ...findings.map(({ app, lateSeconds }) => (isBystander(app) ? lateSeconds : 0)),
      ),
      findings,
    };
  }
}

/** Time that several spans cover counts once. */
function secondsOf(spans: readonly Span[]): number {
  const merged: Span[] = [];
  for (const span of spans.toSorted((a, b) => a.fromMs - b.fromMs)) append(merged, span);
  return merged.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0) / 1000;
}

function append(spans: Span[], span: Span): void {
  const last = spans.at(-1);
  if (last !== undefined && span.fromMs <= last.toMs) last.toMs = Math.max(last.toMs, span.toMs);
  else spans.push({ ...span });
}
