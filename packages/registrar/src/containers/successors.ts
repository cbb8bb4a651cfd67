/**
 * Decides which crashes are failures of an app on this host, and which container ends each of them. The failure of a
 * removed container passes to a successor that crashes too, so that a loop of fresh containers remains one failure.
 */
import { nameOf, UNIT_LABEL } from "./container.ts";
import { isRemovedAutomatically, type Life, LOOP_LENGTH, startMs, STEADY_AFTER_MS } from "./lives.ts";
import { type Ending, KILLED_STATUS } from "./runs.ts";

/** How long a removed container is remembered, and how long ago an app may have served to count as recent. */
export const REMEMBERED_MS = 3_600_000;
/** After this time, a crashed container that still exists counts as a leftover. */
const CRASH_KEPT_MS = 7 * 24 * 3_600_000;
/** A container that starts later than this after a crash continues no loop. */
const LOOP_PAUSE_MAX_MS = 60_000;

export interface Known {
  life: Life;
  readonly ending: Ending | undefined;
}

/** Lets each container that has just become steady or has crashed take the place of an earlier crashed one. */
export function settleSuccessions(all: readonly Known[], nowMs: number): void {
  for (const it of all.toSorted((a, b) => startMs(a.life) - startMs(b.life))) {
    const { life, ending } = it;
    if (ending?.kind === "crash") {
      if (appsOf(life).length === 0) continue;
      if (life.run.crashesInRow === undefined) takeOver(it, ending, all, nowMs);
      if (it.life.run.isCounted !== true && hasAppServed(life, ending.atMs, all))
        it.life = { ...it.life, run: { ...it.life.run, isCounted: true } };
    } else if (ending !== undefined) {
      it.life = { ...life, freeSinceMs: life.freeSinceMs ?? ending.atMs };
    } else if (life.freeSinceMs !== undefined && nowMs >= steadyAtMs(life)) {
      // Failed deploys never added capacity, so one successor ends them all, as well as one other failure.
      const attempts = replaceableBy(it, all).filter((other) => isFailedDeploy(other.life));
      for (const attempt of attempts) markReplaced(attempt);
      replaceOne(it, all);
    }
  }
}

export function steadyAtMs({ run }: Life): number {
  return (run.healthySinceMs ?? Infinity) + STEADY_AFTER_MS;
}

function takeOver(successor: Known, { atMs }: Ending, all: readonly Known[], nowMs: number): void {
  const { life } = successor;
  // A container that still exists keeps its own failure. So does each unit, because fixing one says nothing of another.
  const removed = all.filter(
    (it) => it.life.removedAtMs !== undefined && [undefined, unitOf(life)].includes(unitOf(it.life)),
  );
  const replaced = life.freeSinceMs === undefined ? undefined : replaceOne(successor, removed);
  successor.life = { ...(replaced === undefined ? life : successor.life), run: { ...life.run, crashesInRow: 1 } };
  if (replaced?.ending?.kind !== "crash") return;
  const isQuick = atMs - startMs(life) < STEADY_AFTER_MS && startMs(life) - replaced.ending.atMs <= LOOP_PAUSE_MAX_MS;
  const crashesInRow = isQuick ? (replaced.life.run.crashesInRow ?? 1) + 1 : 1;
  // A loop that had ended before the registrar saw it has only left leftovers.
  const isCounted = counts(replaced.life) || (crashesInRow >= LOOP_LENGTH && nowMs - atMs <= LOOP_PAUSE_MAX_MS);
  successor.life = { ...successor.life, run: { ...life.run, crashesInRow, isCounted } };
}

/** A successor replaces only one container, so that a healthy replica does not hide the failure of another. */
function replaceOne(successor: Known, all: readonly Known[]): Known | undefined {
  const open = replaceableBy(successor, all);
  const replaced =
    open.find((it) => isNamesake(it.life, successor.life)) ??
    open.find((it) => it.ending?.kind === "crash" && counts(it.life) && !isDismissed(it.life)) ??
    open.at(-1);
  successor.life = { ...successor.life, freeSinceMs: undefined };
  if (replaced !== undefined) markReplaced(replaced);
  return replaced;
}

/**
 * A successor is new, or was idle at the time of the crash, as in a rollback. It replaces no container that crashed after
 * its own start. A fresh container continues where the earlier ones with its name left off.
 */
function replaceableBy(successor: Known, all: readonly Known[]): Known[] {
  const { life } = successor;
  const apps = appsOf(life);
  const others = all.filter((it) => it !== successor && appsOf(it.life).some((app) => apps.includes(app)));
  const namesakes = others.filter((it) => isNamesake(it.life, life) && startMs(it.life) <= startMs(life));
  const freeSinceMs = Math.max(life.freeSinceMs ?? 0, ...namesakes.map((it) => it.life.freeSinceMs ?? endMs(it)));
  const isInGap = (it: Known): boolean => freeSinceMs <= endMs(it) && endMs(it) <= startMs(life);
  return others.filter((it) => isOpen(it) && (namesakes.includes(it) || isInGap(it)));
}

function markReplaced(known: Known): void {
  known.life = { ...known.life, run: { ...known.life.run, isReplaced: true } };
}

function isFailedDeploy({ served, removedAtMs }: Life): boolean {
  return served.length === 0 && removedAtMs === undefined;
}

/** Whether the container's crash is a failure now. */
export function isFailure(known: Known, all: readonly Known[], nowMs: number): boolean {
  const { life, ending } = known;
  if (ending?.kind !== "crash" || life.run.isReplaced === true || !counts(life)) return false;
  if (!isDismissed(life)) return nowMs - ending.atMs < CRASH_KEPT_MS;
  // A supervisor removes the old container before each start, which must not hide a loop.
  return isLooping(life) && all.some((it) => it.life.removedAtMs === undefined && isNamesake(it.life, life));
}

export function isLooping({ run }: Life): boolean {
  return (run.crashesInRow ?? 0) >= LOOP_LENGTH;
}

/**
 * Whether the engine has removed a server that was killed for an unknown reason, such as a lack of memory under Podman.
 * Its row stays without failing, because nothing else shows the exit status.
 */
export function isUnexplainedKill({ life, ending }: Known): boolean {
  const isKilled = ending?.kind === "unclear" && ending.status === KILLED_STATUS;
  const isSignalled = life.run.events.some(({ kind }) => kind === "signal");
  return isKilled && !isSignalled && life.run.isReplaced !== true && counts(life) && isRemovedAutomatically(life);
}

function isOpen(known: Known): boolean {
  const { life, ending } = known;
  const isCrashed = ending?.kind === "crash" && life.container.State.Status !== "restarting";
  return (isCrashed && life.run.isReplaced !== true) || isUnexplainedKill(known);
}

function counts({ served, run }: Life): boolean {
  return served.length > 0 || run.isCounted === true;
}

/** Whether a person has removed the container, or is doing so. */
function isDismissed(life: Life): boolean {
  const { State, HostConfig } = life.container;
  if (life.removedAtMs !== undefined) return !isRemovedAutomatically(life);
  return State.Status === "removing" && HostConfig?.AutoRemove !== true;
}

function hasAppServed({ apps }: Life, atMs: number, all: readonly Known[]): boolean {
  return all.some(({ life: { served, service } }) => {
    const isRecent =
      service !== undefined && service.fromMs <= atMs && atMs - (service.untilMs ?? atMs) < REMEMBERED_MS;
    return isRecent && served.some((app) => apps.includes(app));
  });
}

export function appsOf({ apps, served }: Life): string[] {
  return [...apps, ...served];
}

export function isNamesake(a: Life, b: Life): boolean {
  return a.container.Id !== b.container.Id && nameOf(a.container) === nameOf(b.container);
}

function unitOf({ container }: Life): string | undefined {
  return container.Config.Labels?.[UNIT_LABEL];
}

function endMs({ life, ending }: Known): number {
  return ending?.atMs ?? life.removedAtMs ?? 0;
}
