/** The rules and figures for a rollback in which some workers cannot switch. */
import type { Readiness } from "@patina/testkit";
import { APP } from "../single-faults/host/order.ts";
import { type Attempt, PICK_UP_MS, seconds, type Series, SWITCHED_WITHIN_MS } from "./attempts.ts";
import { isSilencing, type TroubleName } from "./troubles.ts";

/** The exit status of `agent-unreachable`. */
const UNREACHABLE_STATUS = 4;
/** How long the command may go on once the rollback has settled. */
export const COMMAND_ENDS_WITHIN_MS = 20_000;
/** If no agent can restore, all of them accept writes again after two minutes. The rest is for their polls. */
const BLOCKED_PAUSE_MAX_MS = 120_000 + 10_000;
/** How long after the commit a troubled agent may take to notice that its peers have switched. */
const NOTICE_MS = 10_000;
/** It then has to find a lender, among peers that are themselves reconnecting with little CPU time. */
const BORROWS_WITHIN_MS = 2 * NOTICE_MS;
/** How long the region may list a silent host's machines as passing. */
const UNLISTED_WITHIN_MS = 10_000;
/** A request that was sent this long before a host fell silent may still have been under way. */
const UNDER_WAY_MS = 1000;

const DISK = /\d+ MiB|disk.*\bfull|\bfull\b.*disk/i;
const SILENCE = /unreachable|not (respond|answer)/i;
/** What the product must call each trouble. `finding` is the name in the troubled agent's `/readyz`. */
const DIAGNOSES: Readonly<
  Record<TroubleName, { readonly cause: RegExp; readonly finding?: string; readonly isForeseen?: boolean }>
> = {
  "dead-host": { cause: SILENCE },
  "frozen-host": { cause: SILENCE },
  "full-disk": { cause: DISK, finding: "blocked-restore", isForeseen: true },
  "old-secret": { cause: /secret|credentials/i, finding: "left-behind", isForeseen: true },
  "full-disks": { cause: DISK, finding: "blocked-restore", isForeseen: true },
  "failed-reopening": { cause: /not a database|damaged/i, finding: "blocked-restore" },
};

/** One poll of an agent. */
export interface Sample {
  readonly host: string;
  readonly sentMs: number;
  /** When the last of its requests ended. */
  readonly atMs: number;
  /** Both are absent if the agent did not respond. */
  readonly readiness?: Readiness;
  readonly hasSwitched?: boolean;
  /** Whether the agent listed the silent host's machine as passing. */
  readonly listsWitness?: boolean;
}

export interface Trouble {
  readonly name: TroubleName;
  readonly hosts: readonly string[];
  readonly healthy: readonly string[];
  /** `status` is absent if the scenario had to stop the command. */
  readonly command: { readonly status?: number; readonly output: string; readonly endedMs: number };
  readonly commitMs: number;
  /** When the host died or froze. `lostApps` ran only on a dead host, so no client can reach them afterwards. */
  readonly silence?: { readonly atMs: number; readonly lostApps: readonly string[] };
  /** Until the end of the measurement, and therefore without the repair. */
  readonly samples: readonly Sample[];
  /** The texts of the findings of `patina status`, after the rollback has settled. */
  readonly status: readonly string[];
}

type Progress = Pick<Trouble, "healthy" | "samples" | "commitMs">;

/** When the last healthy worker first met the condition, or undefined if one of them never did. */
function whenAllHealthy({ healthy, samples }: Progress, isMet: (sample: Sample) => boolean): number | undefined {
  const times = healthy.map((host) => samples.find((it) => it.host === host && isMet(it))?.atMs);
  return times.every((ms) => ms !== undefined) ? Math.max(...times) : undefined;
}

function isReadyWithNewData({ hasSwitched, readiness }: Sample): boolean {
  return hasSwitched === true && readiness?.ready === true;
}

/** Without healthy workers, it is the time by which the blocked ones must accept writes again. */
export function settledMsOf(progress: Progress): number | undefined {
  if (progress.healthy.length === 0) return progress.commitMs + BLOCKED_PAUSE_MAX_MS;
  return whenAllHealthy(progress, (it) => isReadyWithNewData(it) && it.readiness?.restore === undefined);
}

/** From when the healthy workers no longer list the silent host's machine as passing. Undefined if one still does. */
function unlistedMsOf(progress: Progress): number | undefined {
  const listing = progress.samples.filter(({ listsWitness }) => listsWitness === true);
  const isAfterLast = ({ host, atMs }: Sample): boolean => !listing.some((it) => it.host === host && it.atMs > atMs);
  return whenAllHealthy(progress, (it) => it.listsWitness === false && isAfterLast(it));
}

/** Whether this client is meant to keep failing until the repair. */
export function isLastingByDesign(
  { kind, app, agent }: Omit<Series, "attempts">,
  { hosts, healthy, silence }: Pick<Trouble, "hosts" | "healthy" | "silence">,
): boolean {
  if (healthy.length === 0) return kind === "lookup" && app.startsWith("bad");
  const dependsOnTroubled = agent !== undefined && hosts.includes(agent);
  if (kind === "write") return dependsOnTroubled;
  return silence !== undefined && (dependsOnTroubled || silence.lostApps.includes(app));
}

/** Whether the client's only agent was silent, or its app had no running machine left, when this attempt was made. */
export function isFutile(series: Series, { sentMs }: Attempt, trouble: Trouble): boolean {
  const { silence } = trouble;
  return silence !== undefined && sentMs >= silence.atMs - UNDER_WAY_MS && isLastingByDesign(series, trouble);
}

/** Whether the trouble explains this attempt's flaw. */
export function isExcused(series: Series, attempt: Attempt, trouble: Trouble): boolean {
  const { kind, app, agent } = series;
  const { flaw, sentMs } = attempt;
  const { name, hosts, healthy, commitMs, silence } = trouble;
  if (healthy.length === 0) return kind === "write" ? sentMs <= commitMs + BLOCKED_PAUSE_MAX_MS : flaw === "bad";
  if (kind === "write") return isLastingByDesign(series, trouble);
  if (isFutile(series, attempt, trouble)) return true;
  if (flaw === "bad") return agent !== undefined && hosts.includes(agent) && sentMs <= commitMs + BORROWS_WITHIN_MS;
  if (name !== "dead-host" || silence === undefined || sentMs < silence.atMs - UNDER_WAY_MS) return false;
  // A client without retries can pick the dead host's machine for as long as it is listed.
  const listedUntilMs = Math.min(unlistedMsOf(trouble) ?? Infinity, silence.atMs + UNLISTED_WITHIN_MS);
  return app === APP && flaw === "failed" && kind === "request" && sentMs <= listedUntilMs + PICK_UP_MS;
}

export function problemsOfTrouble(trouble: Trouble, series: readonly Series[]): string[] {
  const problems = [...problemsOfSwitch(trouble), ...problemsOfCommand(trouble), ...problemsOfReports(trouble)];
  if (isSilencing(trouble.name)) return [...problems, ...problemsOfListing(trouble)];
  for (const host of trouble.hosts) {
    const writes = series.flatMap((it) => (it.kind === "write" && it.agent === host ? it.attempts : []));
    problems.push(...problemsOfFinding(host, trouble), ...problemsAfterSwitch(host, writes, trouble));
  }
  return problems;
}

/** The names of some apps end in that of their worker, and do not count. */
function names(text: string, host: string): boolean {
  return text.split(/[^\w-]+/).includes(host);
}

/** Like a lookup, a poll counts from when it was sent. */
function problemsOfSwitch({ healthy, samples, commitMs }: Trouble): string[] {
  const isLate = healthy.some((host) => {
    const due = samples.find((it) => it.host === host && it.sentMs >= commitMs + SWITCHED_WITHIN_MS);
    return due === undefined || !isReadyWithNewData(due);
  });
  return isLate
    ? [`a healthy worker was not ready with the new data ${seconds(SWITCHED_WITHIN_MS)} after the commit`]
    : [];
}

function problemsOfCommand(trouble: Trouble): string[] {
  const { status, output, endedMs } = trouble.command;
  const settledMs = settledMsOf(trouble);
  if (settledMs === undefined) return ["the healthy workers never settled"];
  if (status === undefined || endedMs > settledMs + COMMAND_ENDS_WITHIN_MS)
    return [`the command was still running ${seconds(COMMAND_ENDS_WITHIN_MS)} after the rollback had settled`];
  if (status !== UNREACHABLE_STATUS) return [`the command exited with ${status} instead of ${UNREACHABLE_STATUS}`];
  // The lines about the progress name every host, so only the error counts.
  const error = /^agent-unreachable: [^]*/m.exec(output)?.[0] ?? "";
  return trouble.hosts.flatMap((host) => (names(error, host) ? [] : `the command's error does not name ${host}`));
}

function problemsOfReports({ name, hosts, healthy, command, status }: Trouble): string[] {
  const { cause, isForeseen = false } = DIAGNOSES[name];
  const explains = (texts: readonly string[], host: string): boolean =>
    texts.some((text) => names(text, host) && cause.test(text));
  const warnings = command.output.split("\n").filter((line) => /^ *warning/i.test(line));
  const unwarned = isForeseen ? hosts.filter((host) => !explains(warnings, host)) : [];
  return [
    ...unwarned.map((host) => `the command does not warn about ${host} with the true cause`),
    ...healthy.flatMap((host) => (explains(warnings, host) ? `the command blames the healthy ${host}` : [])),
    ...hosts.flatMap((host) =>
      explains(status, host) ? [] : `patina status does not give the true cause for ${host}`,
    ),
  ];
}

function problemsOfListing(trouble: Trouble): string[] {
  if (trouble.silence === undefined) return ["the command never reached the step at which the host falls silent"];
  if (!trouble.samples.some(({ listsWitness }) => listsWitness === true))
    return ["the doomed host's machine was never listed as passing"];
  const isLate = (unlistedMsOf(trouble) ?? Infinity) > trouble.silence.atMs + UNLISTED_WITHIN_MS;
  return isLate ? [`the silent host's machine was still listed as passing after ${seconds(UNLISTED_WITHIN_MS)}`] : [];
}

function problemsOfFinding(host: string, { name, samples, commitMs }: Trouble): string[] {
  const { finding, cause } = DIAGNOSES[name];
  const isReported = samples.some(
    ({ host: asked, atMs, readiness }) =>
      asked === host &&
      atMs >= commitMs + NOTICE_MS &&
      readiness?.findings?.some((it) => it.name === finding && cause.test(it.text)) === true,
  );
  return isReported ? [] : [`/readyz of ${host} does not report ${finding} with the true cause`];
}

function problemsAfterSwitch(host: string, writes: readonly Attempt[], trouble: Trouble): string[] {
  if (trouble.healthy.length === 0) return [];
  const fromMs = trouble.commitMs + NOTICE_MS;
  const isReady = trouble.samples.some((it) => it.host === host && it.atMs >= fromMs && it.readiness?.ready === true);
  const wrong = writes.filter(({ sentMs, detail }) => sentMs >= fromMs && detail !== "not-ready");
  const outcomes = [...new Set(wrong.map(({ detail }) => detail ?? "acknowledged"))].join(", ");
  return [
    ...(isReady ? [`${host} passed /readyz after its peers had switched`] : []),
    ...(wrong.length > 0
      ? [`${host} did not refuse ${wrong.length} writes with not-ready after its peers had switched (${outcomes})`]
      : []),
  ];
}

export function figuresOfTrouble(trouble: Trouble, writers: readonly Series[]): [string, string][] {
  const { hosts, healthy, commitMs, silence } = trouble;
  const since = (fromMs: number, ms: number | undefined): string => (ms === undefined ? "never" : seconds(ms - fromMs));
  const figures: [string, string][] = [];
  if (healthy.length > 0)
    figures.push(["From the commit until the healthy workers settle", since(commitMs, settledMsOf(trouble))]);
  if (silence !== undefined)
    figures.push(["Time for which the silent host stays listed", since(silence.atMs, unlistedMsOf(trouble))]);
  for (const { client, attempts } of writers.filter((it) => hosts.includes(it.client))) {
    const late = attempts.filter(({ flaw, sentMs }) => flaw === undefined && sentMs > commitMs);
    figures.push([`Writes that ${client} acknowledged after the commit`, String(late.length)]);
  }
  return figures;
}
