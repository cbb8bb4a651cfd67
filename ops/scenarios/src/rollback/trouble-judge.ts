/** The rules and figures for a rollback in which some workers cannot take their turn. */
import type { Readiness } from "@patina/testkit";
import { APP } from "../single-faults/host/order.ts";
import { type Attempt, PICK_UP_MS, seconds, type Series } from "./attempts.ts";
import type { TroubleName } from "./troubles.ts";

/** The exit status of `agent-unreachable`. */
const UNREACHABLE_STATUS = 4;
/** How long the command may go on once the rollback has settled. */
export const COMMAND_ENDS_WITHIN_MS = 15_000;
/** If no agent can restore, all of them accept writes again after two minutes. The rest is for their polls. */
const BLOCKED_PAUSE_MAX_MS = 120_000 + 10_000;
/** How long a troubled agent may take to notice that a peer has switched. */
const NOTICE_MS = 10_000;
/** The watch polls each agent separately, so it may see simultaneous events this far apart. */
const SAMPLING_MS = 2000;
/** A request that was sent this long before a host died may still have been under way. */
const UNDER_WAY_MS = 1000;

const DISK = /\d+ MiB|disk.*\bfull|\bfull\b.*disk/i;
/** What the product must call each trouble. `finding` is the name in the troubled agent's `/readyz`. */
const DIAGNOSES: Readonly<Record<TroubleName, { readonly cause: RegExp; readonly finding?: string }>> = {
  "full-disk": { cause: DISK, finding: "blocked-restore" },
  "full-disks": { cause: DISK, finding: "blocked-restore" },
  "old-secret": { cause: /secret|credentials/i, finding: "left-behind" },
  "dead-host": { cause: /unreachable|not (respond|answer)/i },
};

/** One poll of an agent. */
export interface Sample {
  readonly host: string;
  readonly atMs: number;
  /** How often the agent has exited by itself. An agent exits once for its turn. */
  readonly exits: number;
  /** Absent if the agent did not respond. */
  readonly readiness?: Readiness;
  /** Whether the agent listed the dead host's machine as passing. */
  readonly listsWitness?: boolean;
}

export interface Trouble {
  readonly name: TroubleName;
  readonly hosts: readonly string[];
  readonly healthy: readonly string[];
  /** The plan that the command printed before its commit. */
  readonly plan: string;
  /** `status` is absent if the scenario had to stop the command. */
  readonly command: { readonly status?: number; readonly output: string; readonly endedMs: number };
  readonly commitMs: number;
  /** `apps` ran only on the dead host, so no client can reach them afterwards. */
  readonly death?: { readonly atMs: number; readonly apps: readonly string[] };
  /** Until the end of the measurement, and therefore without the repair. */
  readonly samples: readonly Sample[];
  /** The texts of the findings of `patina status`, after the rollback has settled. */
  readonly status: readonly string[];
}

type Progress = Pick<Trouble, "healthy" | "samples" | "commitMs">;

/**
 * When the last healthy worker was ready with the restored data, or undefined if one of them never was. Without healthy
 * workers, it is the time by which the blocked ones must accept writes again.
 */
export function settledMsOf({ healthy, samples, commitMs }: Progress): number | undefined {
  if (healthy.length === 0) return commitMs + BLOCKED_PAUSE_MAX_MS;
  const hasSettled = ({ exits, readiness }: Sample): boolean =>
    exits > 0 && readiness?.ready === true && readiness.restore === undefined;
  const times = healthy.map((host) => samples.find((it) => it.host === host && hasSettled(it))?.atMs);
  return times.every((ms) => ms !== undefined) ? Math.max(...times) : undefined;
}

/** From when the healthy workers no longer list the dead host's machine as passing. Undefined if one still does. */
export function unlistedMsOf({ healthy, samples }: Pick<Trouble, "healthy" | "samples">): number | undefined {
  const times = healthy.map((host) => {
    const own = samples.filter((it) => it.host === host && it.listsWitness !== undefined);
    return own[own.findLastIndex(({ listsWitness }) => listsWitness === true) + 1]?.atMs;
  });
  return times.every((ms) => ms !== undefined) ? Math.max(...times) : undefined;
}

/** Whether this client is meant to keep failing until the repair. */
export function isLastingByDesign(
  { kind, app, client }: Omit<Series, "attempts">,
  { name, hosts, death }: Pick<Trouble, "name" | "hosts" | "death">,
): boolean {
  if (name === "full-disks") return kind === "lookup" && app.startsWith("bad");
  return kind === "write" ? hosts.includes(client) : death?.apps.includes(app) === true;
}

/** Whether the app had no running machine left when this attempt was made. */
export function isFutile({ app }: Series, { sentMs }: Attempt, { death }: Trouble): boolean {
  return death !== undefined && death.apps.includes(app) && sentMs >= death.atMs - UNDER_WAY_MS;
}

/** Whether the trouble or the pause of the rollback explains this attempt's flaw. */
export function isExcused(series: Series, attempt: Attempt, trouble: Trouble): boolean {
  const { kind, app, client } = series;
  const { flaw, sentMs } = attempt;
  const settledMs = settledMsOf(trouble) ?? trouble.command.endedMs;
  if (kind === "write") return isLastingByDesign(series, trouble) || sentMs <= settledMs + SAMPLING_MS;
  if (trouble.healthy.length === 0) return flaw === "bad";
  const { death } = trouble;
  if (death !== undefined && sentMs >= death.atMs - UNDER_WAY_MS) {
    if (isFutile(series, attempt, trouble)) return true;
    const listedUntilMs = Math.min(unlistedMsOf(trouble) ?? Infinity, settledMs);
    if (app === APP && flaw === "failed" && kind === "request" && sentMs <= listedUntilMs + PICK_UP_MS) return true;
  }
  // With one worker out, another's turn can leave a client without either of its agents. HAProxy must outlast that.
  return !client.startsWith("HAProxy") && sentMs <= settledMs + PICK_UP_MS;
}

export function problemsOfTrouble(trouble: Trouble, series: readonly Series[]): string[] {
  const problems = [...problemsOfCommand(trouble), ...problemsOfReports(trouble)];
  if (trouble.name === "dead-host") return [...problems, ...problemsOfListing(trouble)];
  for (const host of trouble.hosts) {
    const writes = series.flatMap((it) => (it.kind === "write" && it.client === host ? it.attempts : []));
    problems.push(...problemsOfAgent(host, trouble), ...problemsAfterSwitch(host, writes, trouble));
  }
  return problems;
}

/** The names of some apps end in that of their worker, and do not count. */
function names(text: string, host: string): boolean {
  return text.split(/[^\w-]+/).includes(host);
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

function problemsOfReports({ name, hosts, healthy, plan, status }: Trouble): string[] {
  const explains = (texts: readonly string[], host: string): boolean =>
    texts.some((text) => names(text, host) && DIAGNOSES[name].cause.test(text));
  const warnings = /warning[^]*/i.exec(plan)?.[0].split("\n") ?? [];
  const unwarned = name === "dead-host" ? [] : hosts.filter((host) => !explains(warnings, host));
  return [
    ...unwarned.map((host) => `the plan does not warn about ${host} with the true cause`),
    ...healthy.flatMap((host) => (explains(warnings, host) ? `the plan blames the healthy ${host}` : [])),
    ...hosts.flatMap((host) =>
      explains(status, host) ? [] : `patina status does not give the true cause for ${host}`,
    ),
  ];
}

function problemsOfListing(trouble: Trouble): string[] {
  if (trouble.death === undefined) return ["the doomed host never exited for its turn"];
  if (!trouble.samples.some(({ listsWitness }) => listsWitness === true))
    return ["the doomed host's machine was never listed as passing"];
  const isLate = (unlistedMsOf(trouble) ?? Infinity) > (settledMsOf(trouble) ?? Infinity) + SAMPLING_MS;
  return isLate ? ["the dead host's machine was still listed as passing after the rollback had settled"] : [];
}

function problemsOfAgent(host: string, { name, samples }: Trouble): string[] {
  const last = samples.findLast((it) => it.host === host);
  if (last !== undefined && last.exits > 0) return [`${host} has exited although it could not restore`];
  const { finding, cause } = DIAGNOSES[name];
  const isReported = last?.readiness?.findings?.some((it) => it.name === finding && cause.test(it.text)) === true;
  return isReported ? [] : [`/readyz of ${host} does not report ${finding} with the true cause`];
}

function problemsAfterSwitch(host: string, writes: readonly Attempt[], { healthy, samples }: Trouble): string[] {
  const switched = samples.find((it) => healthy.includes(it.host) && it.exits > 0 && it.readiness !== undefined);
  if (switched === undefined) return [];
  const fromMs = switched.atMs + NOTICE_MS;
  const isReady = samples.some((it) => it.host === host && it.atMs >= fromMs && it.readiness?.ready === true);
  const wrong = writes.filter(({ sentMs, detail }) => sentMs >= fromMs && detail !== "not-ready");
  const outcomes = [...new Set(wrong.map(({ detail }) => detail ?? "acknowledged"))].join(", ");
  return [
    ...(isReady ? [`${host} passed /readyz after a peer had switched`] : []),
    ...(wrong.length > 0
      ? [`${host} did not refuse ${wrong.length} writes with not-ready after a peer had switched (${outcomes})`]
      : []),
  ];
}

/** `samples` are those of the repair, which all blocked agents notice at the same time. */
export function problemsOfRestarts(samples: readonly Sample[]): string[] {
  const down = new Set<string>();
  for (const { host, readiness } of samples.toSorted((a, b) => a.atMs - b.atMs)) {
    if (readiness === undefined) down.add(host);
    else down.delete(host);
    if (down.size > 1) return [`${[...down].sort().join(" and ")} restarted together after the repair`];
  }
  return [];
}

/** The times count from `fromMs`, when the command began. */
export function figuresOfTrouble(trouble: Trouble, writers: readonly Series[], fromMs: number): [string, string][] {
  const { hosts, healthy, commitMs, death } = trouble;
  const since = (ms: number | undefined): string => (ms === undefined ? "never" : seconds(ms - fromMs));
  const figures: [string, string][] = [["Time until the commit", since(commitMs)]];
  if (healthy.length > 0) figures.push(["Time until the healthy workers have settled", since(settledMsOf(trouble))]);
  if (death !== undefined) {
    figures.push(["Time until the host dies", since(death.atMs)]);
    figures.push(["Time until its machines are not listed as passing", since(unlistedMsOf(trouble))]);
  }
  for (const { client, attempts } of writers.filter((it) => hosts.includes(it.client))) {
    const late = attempts.filter(({ flaw, sentMs }) => flaw === undefined && sentMs > commitMs);
    figures.push([`Writes that ${client} acknowledged after the commit`, String(late.length)]);
  }
  return figures;
}
