/**
 * The registrar's source for `--docker`, which lists the containers of Docker or Podman as services. It sends only GET
 * requests, so it works through a read-only proxy of Docker's socket. `ContainerModel` makes all decisions.
 *
 * - `list` fetches the list of containers. Each container's details need a further request, an inspection, so they are
 *   cached until the container changes.
 * - `watch` follows the event stream. An event invalidates its container's cache entry, and calls `onChanged`, which
 *   makes the registrar call `list` again.
 */
import { constants } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { mapLimited } from "@patina/operator";
import { bootId, systemNow } from "@patina/system";
import type { DiscoveredService, Listing, Source } from "../listing.ts";
import type { StateLocation } from "../state-file.ts";
import { type ReadOtherRows, sharedNameWarnings } from "./compose-names.ts";
import { ContainerModel } from "./container-model.ts";
import { type Container, type ContainerEvent, type ContainerSettings, msOf, shortId, UNIT_LABEL } from "./container.ts";
import { DockerApi } from "./docker-api.ts";
import { EngineEvents, type EventListener } from "./engine-events.ts";
import { SavedLives } from "./saved-lives.ts";
import { servicesOf } from "./services.ts";
import { isHostShuttingDown, unitStoppedAtMs } from "./systemd-stops.ts";

const POLL_EVERY_MS = 1000;
/**
 * A failed start causes no event, so a server that is not running is inspected again: at each poll for this long after
 * its creation or exit, and later in any listing, unless the last inspection is recent.
 */
const START_EXPECTED_MS = 30_000;
const IDLE_INSPECTION_KEPT_MS = 10_000;
/** More containers can exit while systemd is being asked. After this many rounds, a listing goes on without answers. */
const SYSTEMD_ROUNDS_MAX = 3;

/** The fields that the registrar uses from an entry of `GET /containers/json`. */
interface ListEntry extends Pick<Container, "Id" | "NetworkSettings"> {
  readonly State?: string;
  readonly Status?: string;
}

interface CachedContainer {
  /**
   * A summary of the container's list entry when it was last inspected. An event or a failed inspection clears it,
   * which forces a new inspection.
   */
  inspectedSummary?: string | undefined;
  /** The result of the last successful inspection. */
  container?: Container | undefined;
  /** The monotonic time of the last inspection. */
  inspectedAtMs?: number;
  /** Why the last inspection failed, if it did. */
  failure?: string | undefined;
}

export class Docker implements Source {
  readonly #api: DockerApi;
  readonly #events: EngineEvents;
  readonly #settings: ContainerSettings;
  readonly #saved: SavedLives;
  readonly #model: ContainerModel;
  readonly #readOtherRows: ReadOtherRows;
  readonly #cache = new Map<string, CachedContainer>();
  /** The last unsuccessful exit of each unit, until systemd has been asked about it. The key "" means no unit. */
  readonly #unexplainedExits = new Map<string, ContainerEvent | undefined>();
  /** The ids of the running containers in the last listing, joined into one text for comparison. */
  #runningIds = "";

  /** `place` is the path of a socket, or a `tcp://` URL. */
  constructor(place: string, settings: ContainerSettings, state: StateLocation, readOtherRows: ReadOtherRows) {
    this.#readOtherRows = readOtherRows;
    this.#settings = settings;
    this.#api = new DockerApi(place);
    this.#saved = new SavedLives(state, bootId());
    const lives = this.#saved.read(systemNow().wallMs);
    this.#model = new ContainerModel(settings, lives);
    const heardAtMs = lives.length === 0 ? undefined : Math.max(...lives.map((it) => it.heardAtMs));
    this.#events = new EngineEvents(this.#api, heardAtMs);
  }

  /** Inspects a container only if it is new, its list entry has changed, or its `inspectedSummary` was cleared. */
  async list(): Promise<Listing> {
    const listed = await this.#api.read<ListEntry[]>("/containers/json?all=true");
    if (!Array.isArray(listed)) throw new Error(`${this.#api.address} is not Docker's API`);
    this.#runningIds = joinRunningIds(listed);
    const existingIds = new Set(listed.map(({ Id }) => Id));
    for (const id of this.#cache.keys()) if (!existingIds.has(id)) this.#cache.delete(id);
    for (const { Id } of this.#idleServers()) {
      const ageMs = systemNow().monotonicMs - (this.#cache.get(Id)?.inspectedAtMs ?? 0);
      if (ageMs >= IDLE_INSPECTION_KEPT_MS) this.#invalidate(Id);
    }
    await mapLimited(listed, async (entry) => this.#inspectIfChanged(entry));
    for (const id of existingIds) if (!this.#cache.has(id)) existingIds.delete(id);
    await this.#events.untilReplayed();
    for (let round = 0; round < SYSTEMD_ROUNDS_MAX && this.#unexplainedExits.size > 0; round++)
      await this.#askSystemd();

    const inspections = listed.flatMap(({ Id }) => this.#cache.get(Id)?.container ?? []);
    const judged = this.#model.judge({ inspections, existingIds, isPodman: this.#api.isPodman }, systemNow().wallMs);
    this.#saved.write(this.#model.livesOfServers());
    // If events are lost, only another inspection shows that a stopping container has been started again.
    for (const { Id, State } of judged) if (State.Status === "stopping") this.#invalidate(Id);

    const { services, problems } = servicesOf(judged, this.#settings);
    const failed = [...this.#cache].flatMap(([Id, it]) => (it.failure ? [{ id: shortId({ Id }), ...it }] : []));
    return {
      services,
      problems: [
        ...problems,
        ...(await sharedNameWarnings(services, this.#readOtherRows)),
        ...this.#saved.takeProblems(),
        ...failed.map(({ id, failure }) => `container ${id} cannot be inspected: ${failure}`),
      ],
      // The services of a container that could never be inspected are unknown, so keep all rows that start with its id.
      mayHave: (serviceId) => failed.some(({ id, container }) => container === undefined && serviceId.startsWith(id)),
    };
  }

  noteStarted(services: readonly DiscoveredService[]): void {
    const appsByShortId = new Map<string, string[]>();
    for (const { id, app, port } of services) {
      const containerId = id.replace(/-\d+$/, "");
      if (port) appsByShortId.set(containerId, [...(appsByShortId.get(containerId) ?? []), app]);
    }
    this.#model.noteChecks((container) => appsByShortId.get(shortId(container)) ?? [], systemNow().wallMs);
    this.#saved.write(this.#model.livesOfServers());
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    const listener: EventListener = {
      onEvent: (id, event) => {
        if (event !== undefined) this.#model.noteEvent(event);
        if (event?.kind === "exit" && event.value !== 0)
          this.#unexplainedExits.set(event.attributes?.[UNIT_LABEL] ?? "", event);
        this.#invalidate(id);
        onChanged();
      },
      onGap: () => {
        for (const id of this.#cache.keys()) this.#invalidate(id);
        onChanged();
      },
    };
    await Promise.all([this.#events.follow(listener, signal), this.#poll(onChanged, signal)]);
  }

  async #inspectIfChanged(entry: ListEntry): Promise<void> {
    const cached = this.#cache.get(entry.Id) ?? {};
    this.#cache.set(entry.Id, cached);
    const summary = summarise(entry);
    if (cached.inspectedSummary === summary) return;
    cached.inspectedSummary = summary; // An event during the inspection clears it again.
    cached.inspectedAtMs = systemNow().monotonicMs;
    try {
      cached.container = await this.#inspect(entry.Id);
      cached.failure = undefined;
      if (cached.container === undefined) this.#cache.delete(entry.Id);
    } catch (thrown) {
      cached.inspectedSummary = undefined;
      cached.failure = messageOf(thrown).replace(entry.Id, "ID");
      // Keep the last inspection's result, but believe the list if it says that the container is no longer running.
      const Status = stateOf(entry);
      if (cached.container !== undefined && Status !== undefined && Status !== "running")
        cached.container = { ...cached.container, State: { ...cached.container.State, Status } };
    }
  }

  /** Returns undefined if the container has just been removed. */
  async #inspect(id: string): Promise<Container | undefined> {
    const container = await this.#api.read<Container>(`/containers/${id}/json`);
    if (container === undefined) return undefined;
    const { State } = container;
    // This is how Podman has shown a stopping container since version 5.6.
    if (State.Status === "running" && State.Running === false)
      return { ...container, State: { ...State, Status: "stopping" } };
    if (!this.#api.isPodman || !State.ExitCode) return container;
    if (this.#cache.get(id)?.container?.State.Status === "running") this.#unexplainedExits.set("", undefined);
    // Only Podman's own API tells whether the exit was requested. A proxy may refuse that API.
    const own = await this.#api.read<Container>(`/v4.0.0/libpod/containers/${id}/json`).catch(() => undefined);
    return { ...container, State: { ...State, StoppedByUser: own?.State.StoppedByUser === true } };
  }

  async #askSystemd(): Promise<void> {
    const exits = [...this.#unexplainedExits];
    this.#unexplainedExits.clear();
    if (!this.#api.isPodman) return;
    if (await isHostShuttingDown()) this.#model.noteShutdown();
    await mapLimited(exits, async ([unit, exit]) => {
      const atMs = (await unitStoppedAtMs(unit)) ?? Infinity;
      if (exit !== undefined && atMs < exit.atMs)
        this.#model.noteEvent({ ...exit, kind: "signal", value: constants.signals.SIGTERM, atMs });
    });
  }

  #idleServers(): Container[] {
    return this.#model
      .livesOfServers()
      .flatMap(({ container }) => (container.State.Status === "running" ? [] : container));
  }

  #invalidate(id: string): void {
    const cached = this.#cache.get(id);
    if (cached !== undefined) cached.inspectedSummary = undefined;
  }

  /**
   * Polls Podman, which sends no event when it begins to stop a container, but stops listing it as running. The loop
   * also repeats the inspections that are due, and lets the model see time pass.
   */
  async #poll(onChanged: () => void, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const { Id, Created, State } of this.#idleServers()) {
        const idleMs = systemNow().wallMs - Math.max(msOf(Created), msOf(State.FinishedAt));
        if (idleMs < START_EXPECTED_MS) this.#invalidate(Id);
      }
      const isInspectionDue = [...this.#cache.values()].some((it) => it.inspectedSummary === undefined);
      if (isInspectionDue || systemNow().wallMs >= this.#model.reviewAtMs) onChanged();
      if (this.#api.isPodman) {
        const running = await this.#api.read<ListEntry[]>("/containers/json").catch(() => undefined);
        // A failed request counts as a change, so that `list` runs into the same error, and reports it.
        if (!Array.isArray(running) || joinRunningIds(running) !== this.#runningIds) onChanged();
      }
      await delay(POLL_EVERY_MS, undefined, { signal }).catch(() => undefined);
    }
  }
}

/** Podman 6 lists a stopping container as running, and says so only in its text. */
function stateOf({ State, Status = "" }: ListEntry): string | undefined {
  return Status.startsWith("Stopping") ? "stopping" : State;
}

/**
 * Summarises a list entry to detect changes. It takes only the health from `Status`, because that text also has the
 * container's age.
 */
function summarise(entry: ListEntry): string {
  return JSON.stringify([
    stateOf(entry),
    /\(.*health.*\)/.exec(entry.Status ?? "")?.[0],
    entry.NetworkSettings?.Networks,
  ]);
}

function joinRunningIds(listed: readonly ListEntry[]): string {
  return String(listed.flatMap((entry) => (stateOf(entry) === "running" ? [entry.Id] : [])).sort());
}
