/**
 * The registrar's model of a host's containers. It takes the engine's events and inspections and the results of the
 * checks, and says which containers are stopping or have failed. It does no I/O, and is given the time.
 *
 * Only an inspection says whether a container is running, so a missed event cannot keep it from its traffic. Events add
 * why a run has ended (`runs.ts`), and are all that remains of a container that the engine has removed.
 */
import {
  type Container,
  type ContainerEvent,
  type ContainerSettings,
  type JudgedContainer,
  msOf,
} from "./container.ts";
import {
  afterChecks,
  afterEvent,
  afterInspection,
  endingOfLife,
  failedStartsOf,
  isRemovedAutomatically,
  latest,
  type Life,
  LOOP_CAUSE,
  newLife,
  restartLoopOf,
  STEADY_AFTER_MS,
  withAddresses,
} from "./lives.ts";
import { isDraining } from "./runs.ts";
import { appsWithPort } from "./services.ts";
import {
  appsOf,
  isFailure,
  isLooping,
  isNamesake,
  isUnexplainedKill,
  type Known,
  REMEMBERED_MS,
  settleSuccessions,
  steadyAtMs,
} from "./successors.ts";

/** The most removed containers that are remembered. Failures are forgotten last. */
export const REMOVED_MAX = 200;
/**
 * A server that the engine has removed keeps its row for this long. Its exit event may still be on the way, and the
 * history should get the exit status.
 */
const LINGER_MS = 3000;
/** A listing may have been requested before a container was created, so a new container's absence counts only later. */
const LISTED_WITHIN_MS = 60_000;

export interface EngineListing {
  readonly inspections: readonly Container[];
  /** Also has the containers that could not be inspected. */
  readonly existingIds: ReadonlySet<string>;
  readonly isPodman: boolean;
}

export class ContainerModel {
  /** When the containers should be judged again, even if no event arrives. */
  reviewAtMs = Infinity;
  readonly #settings: ContainerSettings;
  /** By container id. */
  readonly #lives: Map<string, Life>;

  constructor(settings: ContainerSettings, saved: readonly Life[] = []) {
    this.#settings = settings;
    this.#lives = new Map(saved.map((life) => [life.container.Id, life]));
  }

  /** The lives that must outlast a restart of the registrar. Those of jobs are left out. */
  livesOfServers(): Life[] {
    return [...this.#lives.values()].filter((life) => appsOf(life).length > 0);
  }

  noteEvent(event: ContainerEvent): void {
    const life = this.#lives.get(event.id) ?? newLife(event.id, event.atMs, event.attributes);
    this.#lives.set(event.id, afterEvent(life, event));
  }

  /** The host is shutting down, which explains the exits that the model has not judged yet. */
  noteShutdown(): void {
    for (const [id, life] of this.#lives) {
      const isUnjudged = life.container.State.Status === "running" && life.run.crashesInRow === undefined;
      if (isUnjudged) this.#lives.set(id, { ...life, run: { ...life.run, hasRebooted: true } });
    }
  }

  /** `healthyApps` returns the apps for which a container of the last listing has a healthy machine with a port. */
  noteChecks(healthyApps: (container: Container) => readonly string[], nowMs: number): void {
    for (const [id, before] of this.#lives) {
      const life = afterChecks(before, healthyApps(before.container), nowMs);
      this.#lives.set(id, life);
      if (life.freeSinceMs !== undefined) this.reviewAtMs = Math.min(this.reviewAtMs, steadyAtMs(life));
    }
  }

  /** Returns the containers that should have rows, including those whose failure has outlived them. */
  judge({ inspections, existingIds, isPodman }: EngineListing, nowMs: number): JudgedContainer[] {
    for (const container of inspections) this.#noteInspection(container, inspections, nowMs);
    for (const [id, life] of this.#lives) if (!existingIds.has(id)) this.#noteAbsence(life, nowMs);

    const inspectedIds = new Set(inspections.map(({ Id }) => Id));
    const all = [...this.#lives.values()]
      .filter((life) => inspectedIds.has(life.container.Id) || life.removedAtMs !== undefined)
      .map((life): Known => ({ life, ending: endingOfLife(life, isPodman) }));
    settleSuccessions(all, nowMs);
    for (const { life } of all) this.#lives.set(life.container.Id, life);

    const judged = all.flatMap((it) => judgeOne(it, all, nowMs) ?? []);
    const reviewTimes = all.flatMap(({ life }) => reviewTimesOf(life)).filter((atMs) => atMs > nowMs);
    this.reviewAtMs = reviewTimes.reduce((a, b) => Math.min(a, b), Infinity);
    this.#forgetOldest(new Set(judged.map(({ Id }) => Id)));
    return judged.filter(({ Id }) => this.#lives.has(Id));
  }

  #noteInspection(container: Container, all: readonly Container[], nowMs: number): void {
    const before = this.#lives.get(container.Id) ?? newLife(container.Id, nowMs);
    const life = afterInspection(before, container, nowMs);
    const isCached = before.container === container;
    const apps = isCached ? life.apps : appsWithPort(withAddresses(life, container), all, this.#settings);
    this.#lives.set(container.Id, { ...life, apps });
  }

  #noteAbsence(before: Life, nowMs: number): void {
    const { container, isInspected, heardAtMs } = before;
    if (!isInspected && before.removedAtMs === undefined && nowMs - heardAtMs < LISTED_WITHIN_MS) return;
    const removedAtMs = before.removedAtMs ?? nowMs;
    const life = { ...(isInspected || before.apps.length > 0 ? before : this.#withGuessedPorts(before)), removedAtMs };
    if (appsOf(life).length === 0 || nowMs - removedAtMs >= REMEMBERED_MS) this.#lives.delete(container.Id);
    else this.#lives.set(container.Id, life);
  }

  /** Events name no ports, so a container that was gone before its inspection gets those of the last one with its name. */
  #withGuessedPorts(life: Life): Life {
    const namesake = [...this.#lives.values()].findLast((it) => it.container.HostConfig && isNamesake(it, life));
    const { Env = null, ExposedPorts = null } = namesake?.container.Config ?? {};
    const Config = { ...life.container.Config, Env, ExposedPorts };
    const container = { ...namesake?.container, ...life.container, Config };
    const guessed = { ...life, container, network: namesake?.network };
    return { ...guessed, apps: appsWithPort(withAddresses(guessed, container), [], this.#settings) };
  }

  #forgetOldest(shownIds: ReadonlySet<string>): void {
    const removed = [...this.#lives].filter(([, life]) => life.removedAtMs !== undefined);
    const inOrder = removed.sort(
      ([a, { removedAtMs: aMs = 0 }], [b, { removedAtMs: bMs = 0 }]) =>
        Number(shownIds.has(b)) - Number(shownIds.has(a)) || bMs - aMs,
    );
    for (const [id] of inOrder.slice(REMOVED_MAX)) this.#lives.delete(id);
  }
}

/** Returns undefined for a removed container that needs no row. */
function judgeOne(known: Known, all: readonly Known[], nowMs: number): JudgedContainer | undefined {
  const { life, ending } = known;
  const container = latest(life);
  if (isDraining(life.run, container, nowMs))
    return { ...container, State: { ...container.State, Status: "stopping" } };
  const crash = restartLoopOf(life, ending, nowMs) ?? (isFailure(known, all, nowMs) ? reasonOf(known) : undefined);
  if (crash !== undefined) return { ...withAddresses(life, container), crash };
  if (life.removedAtMs === undefined)
    return { ...container, ending: ending?.cause, failedStarts: failedStartsOf(life) };
  const hasRow = isLingering(life, nowMs) || isUnexplainedKill(known);
  return hasRow ? { ...container, ending: ending?.cause ?? "the container was removed" } : undefined;
}

function reasonOf({ life, ending }: Known): JudgedContainer["crash"] {
  if (ending === undefined) return undefined;
  const { cause, output, status } = ending;
  if (!isLooping(life) || status === undefined) return { cause, output };
  return { cause: LOOP_CAUSE, output: cause.replace("the container", "it") };
}

function isLingering(life: Life, nowMs: number): boolean {
  const { served, run, removedAtMs = 0 } = life;
  const isServer = served.length > 0 && run.isReplaced !== true;
  return isServer && isRemovedAutomatically(life) && nowMs - removedAtMs < LINGER_MS;
}

/** When the passing of time alone may change the judgement on a container. */
function reviewTimesOf({ container: { State, RestartCount = 0 }, removedAtMs }: Life): number[] {
  if (removedAtMs !== undefined) return [removedAtMs + LINGER_MS, removedAtMs + REMEMBERED_MS];
  return RestartCount > 0 ? [State.StartedAt, State.FinishedAt].map((time) => msOf(time) + STEADY_AFTER_MS) : [];
}
