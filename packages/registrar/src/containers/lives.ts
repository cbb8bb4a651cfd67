/**
 * Decides whether a container has crashed. An inspection cannot tell: a crashed server, a stopped server and an old job
 * may all have exited with status 1. So the registrar keeps a `Life` for each container, with what it has seen so far.
 */
import type { Reason } from "../listing.js";
import type { Container, JudgedContainer } from "./container.js";

/** A container that has run for this long has started successfully. Docker's restart policies use the same time. */
const STEADY_AFTER_MS = 10_000;
/** This many restarts without a successful start are a crash loop. */
const LOOP_RESTARTS = 3;
/** After this time, a crashed container counts as a leftover. */
const CRASH_KEPT_MS = 7 * 24 * 3_600_000;
/** Ctrl-C, SIGKILL and SIGTERM give these statuses, which usually mean a stop request, even if the registrar saw none. */
const STOP_STATUSES = [130, 137, 143];

export interface Life {
  /** The apps for which the container has had a healthy machine with a port. */
  readonly served: readonly string[];
  /** The container's `RestartCount` at its last successful start. */
  readonly steadyRestarts: number;
  /** The `StartedAt` of a run whose end is no failure, because the container was asked to stop or has been replaced. */
  readonly excusedRun?: string | undefined;
  /** When the container stopped without a failure, unless it has served again since. */
  readonly idleSince?: string | undefined;
  /** The addresses that the container had while it ran. Docker forgets them at the exit. */
  readonly network?: Container["NetworkSettings"];
}

/** An inspection, with what the engine's events add to it. */
export interface Sighting {
  readonly container: Container;
  readonly hasStopEvent?: boolean;
  /** The status of the last exit, which an inspection no longer shows after a restart. */
  readonly lastExitCode?: number | undefined;
}

export function nextLife(before: Life | undefined, { container, hasStopEvent }: Sighting, nowMs: number): Life {
  const { State, RestartCount = 0, NetworkSettings } = container;
  // Restarts before the first sighting may be months old, unless the container is restarting right now.
  const life = before ?? { served: [], steadyRestarts: State.Status === "restarting" ? 0 : RestartCount };
  const isSteady = lastRunMs(container, nowMs) >= STEADY_AFTER_MS;
  const steadyRestarts = isSteady ? RestartCount : Math.min(life.steadyRestarts, RestartCount);
  if (State.Status === "running") {
    const network = { Ports: NetworkSettings?.Ports ?? null, Networks: NetworkSettings?.Networks ?? null };
    return { served: life.served, steadyRestarts, network, idleSince: life.idleSince };
  }
  const isAskedToStop = hasStopEvent === true || State.Status === "stopping";
  const next = { ...life, steadyRestarts, excusedRun: isAskedToStop ? State.StartedAt : life.excusedRun };
  const hasExited = msOf(State.FinishedAt) >= msOf(State.StartedAt);
  const isIdle = hasExited && crashOf(next, { container }, nowMs) === undefined;
  return { ...next, idleSince: isIdle ? State.FinishedAt : undefined };
}

/** Adds the reason to a container that has crashed, and gives it back its addresses. */
export function judge(life: Life, sighting: Sighting, nowMs: number): JudgedContainer {
  const { container } = sighting;
  const crash = crashOf(life, sighting, nowMs);
  if (crash === undefined) return container;
  return {
    ...container,
    crash,
    NetworkSettings: life.network ?? { Ports: container.HostConfig?.PortBindings ?? null },
  };
}

function crashOf(life: Life, { container, lastExitCode }: Sighting, nowMs: number): Reason | undefined {
  const { Status, StartedAt, ExitCode = 0, OOMKilled = false } = container.State;
  if (life.excusedRun === StartedAt || Status === "paused" || Status === "removing") return undefined;
  const isLooping = (container.RestartCount ?? 0) - life.steadyRestarts >= LOOP_RESTARTS;
  const hasEnded = hasEndedForGood(container, nowMs);
  if (isLooping && !hasEnded) {
    const status = ExitCode || lastExitCode;
    const output = status === undefined ? "" : `it ${describeExit(status, OOMKilled)}`;
    return { cause: "the container keeps restarting", output };
  }
  if (Status === "running" || life.served.length === 0) return undefined;
  if (hasEnded && isLeftover(container, nowMs)) return undefined;
  const isUnsuccessful = STOP_STATUSES.includes(ExitCode) ? OOMKilled : ExitCode !== 0;
  return isUnsuccessful ? { cause: `the container ${describeExit(ExitCode, OOMKilled)}`, output: "" } : undefined;
}

function describeExit(status: number, isOutOfMemory: boolean): string {
  return `${isOutOfMemory ? "ran out of memory, and " : ""}exited with status ${status}`;
}

/** Podman has no status `restarting`, so only time shows that no restart follows an exit. */
function hasEndedForGood({ State }: Container, nowMs: number): boolean {
  return !["running", "restarting"].includes(State.Status) && nowMs - msOf(State.FinishedAt) >= STEADY_AFTER_MS;
}

function isLeftover({ State, HostConfig }: Container, nowMs: number): boolean {
  // Under these policies, only a stop request keeps a container down. Podman does not always send an event for it.
  const wouldRestart = ["always", "unless-stopped"].includes(HostConfig?.RestartPolicy?.Name ?? "");
  return (wouldRestart && !State.Error) || nowMs - msOf(State.FinishedAt) >= CRASH_KEPT_MS;
}

/**
 * Returns the crashed container that `successor` replaces, now that it serves `app`. The successor is new, or was idle
 * at the time of the crash, as in a rollback. It replaces only one container, and none that crashed after its own start,
 * so that a healthy replica does not hide the failure of another.
 */
export function replacedBy<T extends Sighting & { readonly life: Life }>(
  successor: T,
  app: string,
  others: readonly T[],
  nowMs: number,
): T | undefined {
  const { served, idleSince } = successor.life;
  if (served.length > 0 && idleSince === undefined) return undefined;
  const [fromMs, untilMs] = [served.length > 0 ? msOf(idleSince) : 0, msOf(successor.container.State.StartedAt)];
  return others.find((other) => {
    const { Status, FinishedAt } = other.container.State;
    const hadExited =
      !["running", "restarting"].includes(Status) && fromMs <= msOf(FinishedAt) && msOf(FinishedAt) <= untilMs;
    return hadExited && other.life.served.includes(app) && crashOf(other.life, other, nowMs) !== undefined;
  });
}

/** When the passing of time alone may next change the judgement on a container that has restarted. */
export function nextReviewMs({ State, RestartCount = 0 }: Container, nowMs: number): number {
  const atMs = msOf(State.Status === "running" ? State.StartedAt : State.FinishedAt) + STEADY_AFTER_MS;
  return RestartCount > 0 && atMs > nowMs ? atMs : Infinity;
}

function lastRunMs({ State }: Container, nowMs: number): number {
  return (State.Status === "running" ? nowMs : msOf(State.FinishedAt)) - msOf(State.StartedAt);
}

function msOf(time: string | undefined): number {
  return Date.parse(time ?? "") || 0;
}
