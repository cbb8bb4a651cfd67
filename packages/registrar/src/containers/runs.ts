/**
 * Decides how a _run_ of a container, which lasts from one start to the next exit, has ended. An inspection cannot tell:
 * a crashed server, a stopped server and an old job may all have exited with status 1. So the registrar collects what
 * it sees of each run, and discards it when the next run begins.
 */
import { constants } from "node:os";
import type { Reason } from "../listing.ts";
import { type Container, type ContainerEvent, msOf } from "./container.ts";

/** A container that still runs after both this time and its `StopTimeout` has ignored the stop signal. */
const DRAIN_MAX_MS = 120_000;
const { SIGINT, SIGKILL, SIGTERM } = constants.signals;
export const KILLED_STATUS = 128 + SIGKILL;
/** These statuses usually follow a stop request, even if the registrar saw none. */
const STOP_STATUSES = [128 + SIGINT, KILLED_STATUS, 128 + SIGTERM];
/** Docker reports this status for a container that died with its engine, as in a power failure. */
const LOST_STATUS = 255;
/** With `--health-on-failure=kill`, Podman kills a container within this time of finding it unhealthy. */
const HEALTH_KILL_MS = 3000;
/** Podman also records these errors, which answer a stop or a signal for a container that is not running. */
const HARMLESS_ERROR = /container state improper|container is stopped/;
const REALTIME: Readonly<Record<string, number>> = { RTMIN: 34, RTMAX: 64 };

type RunEvent = Pick<ContainerEvent, "kind" | "atMs" | "value">;

export interface Run {
  /** The last event of each kind, and of each signal. Events can be missing. */
  readonly events: readonly RunEvent[];
  /** Whether an inspection has shown that the engine was stopping the run. */
  readonly wasStopping?: boolean;
  /** Whether the host has begun to shut down since the registrar last saw the run, which was still going then. */
  readonly hasRebooted?: boolean;
  /** When the engine failed to start the next run. */
  readonly startFailedAtMs?: number | undefined;
}

export interface Ending extends Reason {
  /** An ending is `unclear` if it is unsuccessful, but the engine cannot tell whether somebody asked for it. */
  readonly kind: "stop" | "success" | "unclear" | "crash";
  readonly atMs: number;
  /** Undefined for a failed start. */
  readonly status?: number;
}

/** Events can arrive late or twice, so only their times say which run they belong to. */
export function withEvent<T extends Run>(run: T, { kind, atMs, value }: RunEvent, { State }: Container): T {
  const isSame = (it: RunEvent): boolean => it.kind === kind && (kind !== "signal" || it.value === value);
  const startMs = Math.max(msOf(State.StartedAt), kind === "signal" ? (eventOf(run, "start")?.atMs ?? 0) : 0);
  if (atMs < startMs || run.events.some((it) => isSame(it) && it.atMs > atMs)) return run;
  const kept = run.events.filter((it) => !isSame(it) && (kind !== "start" || it.atMs > atMs));
  return { ...run, events: [...kept, { kind, atMs, value }] };
}

/** The run that an inspection shows for the first time. An event in the future comes from before a step of the clock. */
export function runAfter({ events }: Run, { State }: Container, nowMs: number): Run {
  return { events: events.filter(({ atMs }) => msOf(State.StartedAt) <= atMs && atMs <= nowMs) };
}

export function eventOf({ events }: Run, kind: RunEvent["kind"]): RunEvent | undefined {
  return events.find((it) => it.kind === kind);
}

/**
 * Whether a running container is shutting down, and should lose its traffic before it exits. Only its stop signal and
 * SIGKILL count, because other signals may ask for a reload or a thread dump.
 */
export function isDraining(run: Run, container: Container, nowMs: number): boolean {
  return container.State.Status === "running" && hasSignal(run, container, [], nowMs);
}

function hasSignal({ events }: Run, { Config }: Container, others: readonly number[], nearMs: number): boolean {
  const wanted = [signalNumber(String(Config.StopSignal || "TERM")), SIGKILL, ...others];
  const withinMs = Math.max(DRAIN_MAX_MS, (Config.StopTimeout ?? 0) * 1000);
  return events.some(
    ({ kind, value, atMs }) => kind === "signal" && wanted.includes(value ?? -1) && Math.abs(nearMs - atMs) <= withinMs,
  );
}

/** Returns the number of a signal that is written like `15`, `TERM`, `SIGTERM` or `SIGRTMIN+3`. */
export function signalNumber(signal: string): number | undefined {
  if (/^\d+$/.test(signal)) return Number(signal);
  const [, name = "", offset = "0"] = /^(?:SIG)?(\w+)([+-]\d+)?$/.exec(signal.toUpperCase()) ?? [];
  const base = REALTIME[name] ?? (constants.signals as Readonly<Record<string, number | undefined>>)[`SIG${name}`];
  return base === undefined ? undefined : base + Number(offset);
}

export function hasExited({ State }: Container): boolean {
  return ["exited", "stopped", "restarting", "removing", "dead"].includes(State.Status);
}

export function hasStartError(container: Container): boolean {
  const { Status, Error = "" } = container.State;
  return (Status === "created" || hasExited(container)) && Error !== "" && !HARMLESS_ERROR.test(Error);
}

/** Returns undefined if the run has not begun, or is still going. */
export function endingOf(run: Run, container: Container, isPodman: boolean): Ending | undefined {
  const { ExitCode: status = 0, OOMKilled = false, FinishedAt, Error: error = "" } = container.State;
  // A failed start comes after the run, so a request to stop that run does not excuse it.
  if (run.startFailedAtMs !== undefined)
    return { kind: "crash", atMs: run.startFailedAtMs, cause: "the container could not be started", output: error };
  if (!hasExited(container)) return undefined;
  const exit = { atMs: msOf(FinishedAt), status, output: "" };
  if (status === KILLED_STATUS && wasJustUnhealthy(run, exit.atMs))
    return { ...exit, kind: "crash", cause: "the container was killed, because its HEALTHCHECK failed" };
  // Podman shows the status 0, and no time, for an exit that it has not seen.
  if (run.hasRebooted === true && status === 0 && exit.atMs === 0)
    return { ...exit, kind: "unclear", cause: "the container ended when its host went down" };
  if (wasAskedToStop(run, container))
    return { ...exit, kind: "stop", cause: `the container was stopped, and exited with status ${status}` };
  const cause = `the container ${describeExit(status, OOMKilled && status !== 0)}`;
  if (status === 0) return { ...exit, kind: "success", cause };
  return { ...exit, kind: mayHaveBeenStopped(run, container, isPodman) ? "unclear" : "crash", cause };
}

export function wasJustUnhealthy(run: Run, atMs: number): boolean {
  return atMs - (eventOf(run, "unhealthy")?.atMs ?? -Infinity) <= HEALTH_KILL_MS;
}

export function describeExit(status: number, isOutOfMemory: boolean): string {
  return `${isOutOfMemory ? "ran out of memory, and " : ""}exited with status ${status}`;
}

function wasAskedToStop(run: Run, container: Container): boolean {
  const { StoppedByUser = false, FinishedAt } = container.State;
  if (run.wasStopping === true || eventOf(run, "stop") !== undefined) return true;
  if (StoppedByUser && eventOf(run, "signal") === undefined) return true;
  return hasSignal(run, container, [SIGINT, SIGTERM], msOf(FinishedAt));
}

/** Whether there is a sign of a stop request that the registrar could not see. */
function mayHaveBeenStopped(run: Run, { State, HostConfig }: Container, isPodman: boolean): boolean {
  const { Status, FinishedAt, ExitCode = 0, OOMKilled = false } = State;
  // The container was started again after this inspection, which has dropped the events of the run that it shows.
  const isOutdated = (eventOf(run, "start")?.atMs ?? 0) > msOf(FinishedAt) && eventOf(run, "exit") === undefined;
  if (isOutdated) return true;
  if (!OOMKilled && STOP_STATUSES.includes(ExitCode)) return true;
  if (!OOMKilled && run.hasRebooted === true && ExitCode !== LOST_STATUS) return true;
  // Under these policies, a container stays down after a stop request, but also after any earlier signal.
  const wouldRestart = ["always", "unless-stopped"].includes(HostConfig?.RestartPolicy?.Name ?? "");
  if (!wouldRestart || Status === "restarting" || eventOf(run, "signal") !== undefined) return false;
  // Docker's events would have shown a request along with the exit. Podman usually sends no event for a request.
  return isPodman || eventOf(run, "exit") === undefined;
}
