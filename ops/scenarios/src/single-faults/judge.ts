/** Turns requests into the cells of the table, and cells into the verdict. */
import { must } from "@patina/base";
import { type Case, CASES, FAR_CALLERS, FIRST_STEPS_CASES, GOAL_SECONDS, NEAR, OTHER, type Target } from "./cases.ts";
import type { FleetName } from "./layouts.ts";

/** In the order in which a cell shows them. */
export const CLIENTS = ["example proxy", "HAProxy", "plain DNS client"] as const;
export type Client = (typeof CLIENTS)[number];

/** Fewer requests a second prove nothing. Clients send four. */
const REQUESTS_PER_SECOND_MIN = 1;

export interface Request {
  /** The host of the client. */
  readonly host: string;
  readonly client: Client;
  /** By the monotonic clock that all hosts share. */
  readonly sentMs: number;
  /** The worker whose machine answered. Absent if the request failed. */
  readonly answeredBy?: string;
  readonly error?: string;
}

export interface Caller {
  readonly host: string;
  readonly client: Client;
}

/** The requests of one client during a fault. */
export interface Tally extends Caller {
  readonly sent: number;
  readonly failed: number;
  /** Answered in a worse region than the best one that runs. */
  readonly distant: number;
  /** The last request that failed or was distant, with its time since the fault began. */
  readonly lastBad?: { readonly atMs: number; readonly what: string };
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The raw result of a case. */
export interface Result {
  readonly name: string;
  readonly victims: Readonly<Partial<Record<Target, string>>>;
  readonly heldMs: number;
  readonly tallies: readonly Tally[];
  /** The kinds of findings that `patina status` reported. */
  readonly findings: { readonly before: readonly string[]; readonly during: readonly string[] };
  /** The computer's load average over the last minute, at the end of the fault. */
  readonly load: number;
  /** Why the case proves nothing, such as a fault that had no effect. */
  readonly doubts: readonly string[];
  /** From the end of the fault until every client was right again. It is reported, and not judged. */
  readonly recovery?: { readonly tookMs: number; readonly badRequests: number };
}

export interface Run {
  readonly fleet: FleetName;
  readonly release: "current" | "last" | "mixed";
  readonly cores: number;
  /** The hosts whose agents and registrars stay on the last release. */
  readonly oldHosts: readonly string[];
  /** The names of the cases that were chosen. */
  readonly chosen: readonly string[];
  readonly results: readonly Result[];
}

export type Cell = number | "never";

export function regionOf(host: string): string {
  return host.slice(0, host.lastIndexOf("-"));
}

export function caseNamed(name: string): Case {
  return must(
    [...CASES, ...FIRST_STEPS_CASES].find((it) => it.name === name),
    `a case ${name}`,
  );
}

/** What was wrong with a request, if anything. */
export function flawOf({ host, answeredBy, error }: Request, isNearLost = false): string | undefined {
  if (answeredBy === undefined) return `failed: ${error}`;
  const nearest = isNearLost ? OTHER : NEAR;
  const best = regionOf(host) === FAR_CALLERS ? nearest : regionOf(host);
  return regionOf(answeredBy) === best ? undefined : `went to ${answeredBy}`;
}

/** Each caller's requests must be in the order in which they were sent. */
export function tally(
  requests: readonly Request[],
  callers: readonly Caller[],
  { fromMs, toMs }: Span,
  isNearLost = false,
): Tally[] {
  const during = requests.filter(({ sentMs }) => sentMs >= fromMs && sentMs <= toMs);
  return callers.map(({ host, client }) => {
    const own = during.filter((it) => it.host === host && it.client === client);
    const bad = own.filter((it) => flawOf(it, isNearLost) !== undefined);
    const failed = bad.filter(({ answeredBy }) => answeredBy === undefined).length;
    const last = bad.at(-1);
    const lastBad = last && { atMs: Math.round(last.sentMs - fromMs), what: flawOf(last, isNearLost) ?? "" };
    return { host, client, sent: own.length, failed, distant: bad.length - failed, ...(lastBad && { lastBad }) };
  });
}

type Held = Pick<Result, "name" | "victims" | "heldMs" | "tallies">;

/** The worst of these tallies, in seconds that are rounded up, so that 0 means no bad request. Undefined without a tally. */
export function cellOf({ name, heldMs }: Held, tallies: readonly Tally[]): Cell | undefined {
  if (tallies.length === 0) return undefined;
  const times = tallies.flatMap(({ lastBad }) => lastBad?.atMs ?? []);
  if (times.length === 0) return 0;
  const lastMs = Math.max(...times);
  return lastMs > heldMs - caseNamed(name).hold.quietMs ? "never" : Math.max(1, Math.ceil(lastMs / 1000));
}

export function isVictim({ victims }: Pick<Result, "victims">, host: string): boolean {
  return Object.values(victims).includes(host);
}

export function isExcused(held: Held, { host, client }: Caller): boolean {
  const { rule } = caseNamed(held.name);
  if (rule === "far-callers") return regionOf(host) === FAR_CALLERS;
  if (rule === "no-tcp") return client !== "HAProxy" && isVictim(held, host);
  return rule === "own-dns" && client === "plain DNS client" && isVictim(held, host);
}

/** Whether holding the fault for longer would tell nothing more. */
export function isDecided(held: Held): boolean {
  const { minMs, maxMs } = caseNamed(held.name).hold;
  const judged = held.tallies.filter((it) => !isExcused(held, it));
  return held.heldMs >= maxMs || (held.heldMs >= minMs && cellOf(held, judged) !== "never");
}

/** Why a case proves nothing. That counts for every release. */
function doubtsOf({ doubts, tallies, heldMs }: Result): string[] {
  const idle = tallies.filter(({ sent }) => sent < Math.max(1, (heldMs / 1000) * REQUESTS_PER_SECOND_MIN));
  return [
    ...doubts,
    ...(tallies.some(({ sent, failed }) => sent > failed) ? [] : ["no request was answered"]),
    ...idle.map(({ host, client, sent }) => `the ${client} of ${host} got only ${sent} requests`),
  ];
}

/** How a client has missed what its case expects, if it has. */
function missOf(result: Result, caller: Tally): string | undefined {
  const { rule, mustMeetGoal = false } = caseNamed(result.name);
  const cell = cellOf(result, [caller]) ?? 0;
  if (rule === "flawless") return cell === 0 ? undefined : "was affected";
  if (cell === "never") return isExcused(result, caller) ? undefined : "never recovered";
  const isLate = mustMeetGoal && caller.client !== "plain DNS client" && cell > GOAL_SECONDS;
  return isLate ? `took ${cell} s to recover, but the limit is ${GOAL_SECONDS} s` : undefined;
}

function missesOf(result: Result, oldHosts: readonly string[]): string[] {
  return result.tallies.flatMap((it) => {
    const miss = missOf(result, it);
    if (miss === undefined) return [];
    const who = `the ${it.client} of ${it.host}${oldHosts.includes(it.host) ? " (last release)" : ""}`;
    const counts = `${it.failed} of ${it.sent} requests failed, and ${it.distant} went to a worse region`;
    return `${who} ${miss}: ${counts}. The last one ${it.lastBad?.what}`;
  });
}

export function problemsOf(result: Result, { release, oldHosts }: Pick<Run, "release" | "oldHosts">): string[] {
  return [...doubtsOf(result), ...(release === "last" ? [] : missesOf(result, oldHosts))];
}

/** Empty if the run has passed. */
export function verdictOf(run: Run): string[] {
  return run.chosen.flatMap((name) => {
    const result = run.results.find((it) => it.name === name);
    return (result === undefined ? ["it was not played"] : problemsOf(result, run)).map((it) => `${name}: ${it}`);
  });
}
