/**
 * The registrar's source for `--docker`, which lists the containers of Docker or Podman as services. It sends only GET
 * requests, so it works through a read-only proxy of Docker's socket.
 *
 * - `list` fetches the list of containers. Each container's details need a further request, an inspection, so they are
 *   cached until the container changes.
 * - `watch` follows the event stream. An event invalidates its container's cache entry, and calls `onChanged`, which
 *   makes the registrar call `list` again.
 *
 * For example, `docker stop` first causes a `kill` event. The signal is recorded in the cache, so the next listing
 * takes the container out of traffic while it is still running.
 */
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { mapLimited } from "@patina/operator";
import { systemNow } from "@patina/system";
import type { DiscoveredService, Listing, Source } from "../listing.js";
import type { StateLocation } from "../state-file.js";
import { type ReadOtherRows, sharedNameWarnings } from "./compose-names.js";
import { type Container, type ContainerSettings, shortId } from "./container.js";
import { CrashWatch } from "./crash-watch.js";
import { DockerApi } from "./docker-api.js";
import type { Sighting } from "./lives.js";
import { servicesOf } from "./services.js";
import { signalMeansStopping } from "./stop-signal.js";

/** The pause before a retry, which is also the interval at which Podman is polled. */
const RETRY_AFTER_MS = 1000;
const RELEVANT_ACTIONS = /^(create|start|restart|die|stop|kill|pause|unpause|destroy|remove|health_status)/;

interface DockerEvent {
  readonly Action?: string;
  readonly Actor?: {
    readonly ID?: string;
    readonly Attributes?: { readonly signal?: string; readonly exitCode?: string };
  };
}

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
  /** Why the last inspection failed, if it did. */
  failure?: string | undefined;
  /** When the container received each signal since it started. */
  readonly signals: Map<string, number>;
  /** Whether a `stop` event has arrived since the container started. */
  hasStopEvent?: boolean;
  lastExitCode?: number;
}

export class Docker implements Source {
  readonly #api: DockerApi;
  readonly #settings: ContainerSettings;
  readonly #crashes: CrashWatch;
  readonly #readOtherRows: ReadOtherRows;
  readonly #cache = new Map<string, CachedContainer>();
  /** The ids of the running containers in the last listing, joined into one text for comparison. */
  #runningIds = "";

  /** `place` is the path of a socket, or a `tcp://` URL. */
  constructor(place: string, settings: ContainerSettings, state: StateLocation, readOtherRows: ReadOtherRows) {
    this.#readOtherRows = readOtherRows;
    this.#crashes = new CrashWatch(state);
    this.#api = new DockerApi(place);
    this.#settings = settings;
  }

  /** Inspects a container only if it is new, its list entry has changed, or its `inspectedSummary` was cleared. */
  async list(): Promise<Listing> {
    // Collect the ids before the request, so that an entry which an event adds meanwhile is not deleted below.
    const cachedIds = [...this.#cache.keys()];
    const listed = await this.#api.read<ListEntry[]>("/containers/json?all=true");
    if (!Array.isArray(listed)) throw new Error(`${this.#api.address} is not Docker's API`);
    this.#runningIds = joinRunningIds(listed);
    const ids = new Set(listed.map(({ Id }) => Id));
    for (const id of cachedIds) if (!ids.has(id)) this.#cache.delete(id);
    await mapLimited(listed, async (entry) => this.#inspectIfChanged(entry));
    const containers = listed.map((entry) => ({ id: shortId(entry), ...this.#ensureCacheEntry(entry.Id) }));
    const judged = this.#crashes.judgeAll(containers.flatMap(sightingOf), ids, systemNow().wallMs);
    const { services, problems } = servicesOf(judged, this.#settings);
    const failed = containers.filter(({ failure }) => failure !== undefined);
    return {
      services,
      problems: [
        ...problems,
        ...(await sharedNameWarnings(services, this.#readOtherRows)),
        ...this.#crashes.takeProblems(),
        ...failed.map(({ id, failure }) => `container ${id} cannot be inspected: ${failure}`),
      ],
      // The services of a container that could never be inspected are unknown, so keep all rows that start with its id.
      mayHave: (serviceId) => failed.some(({ id, container }) => container === undefined && serviceId.startsWith(id)),
    };
  }

  noteStarted(services: readonly DiscoveredService[]): void {
    this.#crashes.noteStarted(services, systemNow().wallMs);
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    await Promise.all([this.#followEvents(onChanged, signal), this.#poll(onChanged, signal)]);
  }

  async #inspectIfChanged(entry: ListEntry): Promise<void> {
    const cached = this.#ensureCacheEntry(entry.Id);
    const summary = summarise(entry);
    if (cached.inspectedSummary === summary) return;
    cached.inspectedSummary = summary; // An event during the inspection clears it again.
    try {
      cached.container = await this.#api.read<Container>(`/containers/${entry.Id}/json`);
      cached.failure = undefined;
    } catch (thrown) {
      cached.inspectedSummary = undefined;
      cached.failure = messageOf(thrown).replace(entry.Id, "ID");
      // Keep the last inspection's result, but believe the list if it says that the container is no longer running.
      if (cached.container !== undefined && entry.State !== undefined && entry.State !== "running")
        cached.container = { ...cached.container, State: { ...cached.container.State, Status: entry.State } };
    }
  }

  /**
   * Follows the event stream, and reconnects if it breaks. Each new connection triggers a listing, because events may
   * have been missed.
   */
  async #followEvents(onChanged: () => void, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const input = await this.#api.open(`/events?filters=${encodeURIComponent('{"type":["container"]}')}`, signal);
        for (const cached of this.#cache.values()) {
          cached.inspectedSummary = undefined;
          cached.hasStopEvent = false;
        }
        onChanged();
        for await (const line of createInterface({ input }))
          if (this.#applyEvent(JSON.parse(line) as DockerEvent)) onChanged();
      } catch {
        onChanged(); // The resulting `list` runs into the same error, and reports it.
      }
      await delay(RETRY_AFTER_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /**
   * Polls Podman, which sends no event when it begins to stop a container, but stops listing it as running. The loop
   * also retries failed inspections, and notices the end of a crash loop.
   */
  async #poll(onChanged: () => void, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const hasFailedInspection = [...this.#cache.values()].some(({ failure }) => failure !== undefined);
      if (hasFailedInspection || systemNow().wallMs >= this.#crashes.reviewAtMs) onChanged();
      if (this.#api.isPodman) {
        const running = await this.#api.read<ListEntry[]>("/containers/json").catch(() => undefined);
        // A failed request counts as a change, so that `list` runs into the same error, and reports it.
        if (!Array.isArray(running) || joinRunningIds(running) !== this.#runningIds) onChanged();
      }
      await delay(RETRY_AFTER_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Applies an event, and returns whether it can affect the services. */
  #applyEvent({ Action = "", Actor: { ID = "", Attributes } = {} }: DockerEvent): boolean {
    if (!RELEVANT_ACTIONS.test(Action)) return false;
    const cached = this.#ensureCacheEntry(ID);
    cached.inspectedSummary = undefined;
    // Docker sends a `kill` event for every signal, including those that do not stop the container.
    if (Action === "kill") cached.signals.set(Attributes?.signal ?? "", systemNow().monotonicMs);
    if (Action === "start") cached.signals.clear();
    if (Action === "start" || Action === "stop") cached.hasStopEvent = Action === "stop";
    if (Action === "die" && Attributes?.exitCode !== undefined) cached.lastExitCode = Number(Attributes.exitCode);
    return true;
  }

  #ensureCacheEntry(id: string): CachedContainer {
    const cached = this.#cache.get(id) ?? { signals: new Map() };
    this.#cache.set(id, cached);
    return cached;
  }
}

/**
 * Marks a container as stopping as soon as it has received its stop signal, so that its connections can drain before it
 * exits.
 */
function sightingOf({ container, signals, hasStopEvent = false, lastExitCode }: CachedContainer): Sighting[] {
  if (container === undefined) return [];
  const { monotonicMs } = systemNow();
  const isStopping = [...signals].some(([signal, atMs]) => signalMeansStopping(container, signal, monotonicMs - atMs));
  const State = isStopping ? { ...container.State, Status: "stopping" } : container.State;
  return [{ container: { ...container, State }, hasStopEvent, lastExitCode }];
}

/**
 * Summarises a list entry to detect changes. It takes only the health from `Status`, because that text also has the
 * container's age.
 */
function summarise({ State, Status = "", NetworkSettings }: ListEntry): string {
  return JSON.stringify([State, /\(.*health.*\)/.exec(Status)?.[0], NetworkSettings?.Networks]);
}

function joinRunningIds(listed: readonly ListEntry[]): string {
  return String(listed.flatMap(({ Id, State }) => (State === "running" ? [Id] : [])).sort());
}
