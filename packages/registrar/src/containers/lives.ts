/**
 * A `Life` is what the registrar knows about one container, from its creation until an hour after its removal. These
 * functions add an event, an inspection or the result of its checks to a life, and read its present state.
 */
import type { Reason } from "../listing.ts";
import { type Container, type ContainerEvent, msOf } from "./container.ts";
import { withOwnSettings } from "./labels.ts";
import {
  describeExit,
  type Ending,
  endingOf,
  eventOf,
  hasExited,
  hasStartError,
  KILLED_STATUS,
  type Run,
  runAfter,
  wasJustUnhealthy,
  withEvent,
} from "./runs.ts";

/** A container that has run for this long has started successfully. Docker's restart policies use the same time. */
export const STEADY_AFTER_MS = 10_000;
/** This many restarts or fresh containers without a successful start are a crash loop. */
export const LOOP_LENGTH = 3;
export const LOOP_CAUSE = "the container keeps restarting";
/** A container that was never inspected counts as removed automatically if it disappeared this soon after its end. */
const REMOVED_AT_ONCE_MS = 5000;

/** A run, with the conclusions that must last although their evidence is forgotten. */
interface JudgedRun extends Run {
  /** Since when the container has been passing its checks without a break. */
  readonly healthySinceMs?: number | undefined;
  /** Whether a crash of this run is a failure even if the container never served. */
  readonly isCounted?: boolean;
  /** How many containers in a row have crashed quickly, including this one. Set when its crash is first seen. */
  readonly crashesInRow?: number;
  /** Whether another container has taken this one's place. */
  readonly isReplaced?: boolean;
}

export interface Life {
  /** The last inspection. Until there is one, this has only the name and the labels from an event. */
  readonly container: Container;
  readonly isInspected: boolean;
  readonly run: JudgedRun;
  /** The time of the last event, or of the first inspection. */
  readonly heardAtMs: number;
  /** The apps for which the container has a port. */
  readonly apps: readonly string[];
  /** The apps for which the container has had a healthy machine with a port. */
  readonly served: readonly string[];
  /** When the container first and last served. The end is undefined while it is healthy. */
  readonly service?: { readonly fromMs: number; readonly untilMs?: number | undefined } | undefined;
  /**
   * Since when the container has been free to take a crashed one's place. This is 0 for a new container, and undefined
   * for one that has its own place.
   */
  readonly freeSinceMs: number | undefined;
  /** The container's `RestartCount` at its last successful start. */
  readonly steadyRestarts: number;
  /** Its `RestartCount` when it was last healthy. Before that, this is one less than at its first inspection. */
  readonly healthyRestarts?: number | undefined;
  /** The status of the last exit, which an inspection no longer shows after a restart. */
  readonly lastExitStatus?: number | undefined;
  /** The addresses that the container had while it ran. Docker forgets them at the exit. */
  readonly network?: Container["NetworkSettings"];
  readonly removedAtMs?: number | undefined;
}

export function newLife(Id: string, heardAtMs: number, attributes: ContainerEvent["attributes"] = {}): Life {
  const Config = withOwnSettings({ Image: attributes["image"] ?? "", Labels: attributes });
  const container = { Id, Name: attributes["name"] ?? "", State: { Status: "created" }, Config };
  const blank = { isInspected: false, run: { events: [] }, apps: [], served: [], freeSinceMs: 0, steadyRestarts: 0 };
  return { ...blank, container, heardAtMs };
}

export function afterEvent(life: Life, event: ContainerEvent): Life {
  const { kind, atMs, value } = event;
  return {
    ...life,
    run: withEvent(life.run, event, life.container),
    heardAtMs: Math.max(life.heardAtMs, atMs),
    lastExitStatus: kind === "exit" ? value : life.lastExitStatus,
    removedAtMs: kind === "remove" ? atMs : life.removedAtMs,
  };
}

export function afterInspection(life: Life, container: Container, nowMs: number): Life {
  const { State, RestartCount = 0, NetworkSettings } = container;
  const isRunning = State.Status === "running";
  const runMs = (isRunning ? nowMs : msOf(State.FinishedAt)) - msOf(State.StartedAt);
  // Restarts before the first inspection may be months old, unless the container is restarting right now.
  const isNew = !life.isInspected && life.served.length === 0;
  const isSteady = runMs >= STEADY_AFTER_MS || (isNew && State.Status !== "restarting");
  const network = { Ports: NetworkSettings?.Ports ?? null, Networks: NetworkSettings?.Networks ?? null };
  return {
    ...life,
    container,
    isInspected: true,
    run: inspectedRun(life, container, nowMs),
    steadyRestarts: isSteady ? RestartCount : Math.min(life.steadyRestarts, RestartCount),
    // A start by hand resets the count.
    healthyRestarts: Math.min(life.healthyRestarts ?? RestartCount - 1, RestartCount),
    network: isRunning ? network : life.network,
    removedAtMs: eventOf(life.run, "remove")?.atMs,
  };
}

function inspectedRun(life: Life, container: Container, nowMs: number): JudgedRun {
  const { Status, StartedAt, FinishedAt } = container.State;
  const isSameRun = StartedAt === life.container.State.StartedAt;
  const run: JudgedRun = isSameRun ? life.run : runAfter(life.run, container, nowMs);
  if (Status === "stopping") return { ...run, wasStopping: true };
  if (Status === "running") return { ...run, hasRebooted: false, startFailedAtMs: undefined };
  if (!hasStartError(container)) return { ...run, startFailedAtMs: undefined };
  if (run.startFailedAtMs !== undefined) return run;
  // The engine does not say when the start failed. An error at the first inspection may be months old.
  const startFailedAtMs = life.isInspected ? nowMs : Math.max(msOf(container.Created), msOf(FinishedAt));
  return { ...run, startFailedAtMs, isReplaced: false };
}

/** `apps` are those for which the container now has a healthy machine with a port. */
export function afterChecks(life: Life, apps: readonly string[], nowMs: number): Life {
  const { run, service, served } = life;
  if (apps.length > 0) {
    const healthy = { ...run, healthySinceMs: run.healthySinceMs ?? nowMs };
    const allServed = [...new Set([...served, ...apps])];
    const [fromMs, healthyRestarts] = [service?.fromMs ?? nowMs, life.container.RestartCount ?? 0];
    return { ...life, run: healthy, served: allServed, service: { fromMs }, healthyRestarts };
  }
  if (service === undefined || service.untilMs !== undefined) return life;
  const container = latest(life);
  // If its inspection has failed, a container that is listed as stopped has no exit time, or that of an earlier run.
  const exitMs = hasExited(container) ? msOf(container.State.FinishedAt) : 0;
  const untilMs = exitMs > 0 && exitMs >= (run.healthySinceMs ?? 0) ? exitMs : (life.removedAtMs ?? nowMs);
  return { ...life, run: { ...run, healthySinceMs: undefined }, service: { ...service, untilMs } };
}

/** The container as an inspection would show it now. For a removed container, only its events can tell. */
export function latest({ container, run, removedAtMs }: Life): Container {
  if (removedAtMs === undefined) return container;
  // Podman 5.8 sends no exit event for a container that it kills as unhealthy.
  const kill = wasJustUnhealthy(run, removedAtMs) ? { value: KILLED_STATUS, atMs: removedAtMs } : undefined;
  const exit = eventOf(run, "exit") ?? kill;
  if (exit?.value === undefined)
    return hasExited(container) ? container : { ...container, State: { ...container.State, Status: "removed" } };
  const OOMKilled = container.State.OOMKilled === true || eventOf(run, "oom") !== undefined;
  const State = { Status: "exited", ExitCode: exit.value, FinishedAt: new Date(exit.atMs).toISOString(), OOMKilled };
  return { ...container, State: { ...container.State, ...State } };
}

/** The container with the addresses that it had, or else with those that it would have got. */
export function withAddresses({ network }: Life, container: Container): Container {
  const { HostConfig, Config } = container;
  const exposed = HostConfig?.PublishAllPorts === true ? Object.keys(Config.ExposedPorts ?? {}) : [];
  const unchosen = Object.fromEntries(exposed.map((key) => [key, [{ HostIp: "", HostPort: "" }]]));
  return { ...container, NetworkSettings: network ?? { Ports: { ...unchosen, ...HostConfig?.PortBindings } } };
}

export function startMs({ container, run, heardAtMs }: Life): number {
  return run.startFailedAtMs ?? (msOf(container.State.StartedAt) || (eventOf(run, "start")?.atMs ?? heardAtMs));
}

export function endingOfLife(life: Life, isPodman: boolean): Ending | undefined {
  const { run, container } = life;
  // With `--rm`, the engine removes a container that it cannot start, and the error with it. A start drops `create`.
  const hasNeverStarted = msOf(container.State.StartedAt) === 0 && eventOf(run, "create") !== undefined;
  const isDiscarded = hasNeverStarted && eventOf(run, "exit") === undefined && isRemovedAutomatically(life);
  const startFailedAtMs = run.startFailedAtMs ?? (isDiscarded ? eventOf(run, "remove")?.atMs : undefined);
  return endingOf({ ...run, startFailedAtMs }, latest(life), isPodman);
}

export function isRemovedAutomatically({ container, isInspected, run, removedAtMs }: Life): boolean {
  if (removedAtMs === undefined) return false;
  if (isInspected) return container.HostConfig?.AutoRemove === true;
  const end = eventOf(run, "exit") ?? eventOf(run, "create");
  return end !== undefined && removedAtMs - end.atMs <= REMOVED_AT_ONCE_MS;
}

/** The failure of a container that its restart policy keeps restarting. */
export function restartLoopOf(life: Life, ending: Ending | undefined, nowMs: number): Reason | undefined {
  const { RestartCount = 0, State } = life.container;
  if (RestartCount - life.steadyRestarts < LOOP_LENGTH || life.removedAtMs !== undefined) return undefined;
  // Podman has no status `restarting`, so only time shows that no restart follows an exit.
  const mayRestart = ending?.status !== undefined && ending.kind !== "stop" && nowMs - ending.atMs < STEADY_AFTER_MS;
  if (!mayRestart && !["running", "restarting"].includes(State.Status)) return undefined;
  return loopReasonOf(life);
}

/** The failure of a running server whose previous run was never healthy. Such a loop can be too slow to count as one. */
export function failedStartsOf(life: Life): Reason | undefined {
  const { RestartCount = 0, State } = life.container;
  const hasFailedStart = RestartCount - (life.healthyRestarts ?? RestartCount) > 1;
  return hasFailedStart && State.Status === "running" && life.apps.length > 0 ? loopReasonOf(life) : undefined;
}

function loopReasonOf({ container: { State }, lastExitStatus }: Life): Reason {
  const status = State.ExitCode || lastExitStatus;
  const output = status === undefined ? "" : `it ${describeExit(status, State.OOMKilled === true)}`;
  return { cause: LOOP_CAUSE, output };
}
