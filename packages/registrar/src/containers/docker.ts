/**
 * The registrar's source for `--docker`. It lists the containers of Docker or Podman as services, and follows the event
 * stream to notice changes at once. It sends only GET requests, so it works through a read-only proxy of Docker's
 * socket.
 */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { mapLimited } from "@patina/operator";
import { systemNow } from "@patina/system";
import type { Listing, Source } from "../listing.js";
import { type Container, type ContainerSettings, shortId } from "./container.js";
import { servicesOf } from "./services.js";
import { isEnding } from "./stop-signal.js";

const TIMEOUT_MS = 10_000;
/** The pause before a retry, which is also the interval at which Podman is polled. */
const RETRY_AFTER_MS = 1000;
const RELEVANT_ACTIONS = /^(create|start|restart|die|stop|kill|pause|unpause|destroy|remove|health_status)/;

interface DockerEvent {
  readonly Action?: string;
  readonly Actor?: { readonly ID?: string; readonly Attributes?: { readonly signal?: string } };
}

/** The fields that the registrar uses from an entry of `GET /containers/json`. */
interface Listed extends Pick<Container, "Id" | "NetworkSettings"> {
  readonly State?: string;
  readonly Status?: string;
}

interface CachedContainer {
  /**
   * A summary of the container's list entry when it was last inspected. An event or a failed inspection clears it,
   * which forces a new inspection.
   */
  outline?: string | undefined;
  /** The result of the last successful inspection. */
  container?: Container | undefined;
  /** Why the last inspection failed, if it did. */
  failure?: string | undefined;
  /** When the container received each signal since it started. */
  readonly signals: Map<string, number>;
}

export class Docker implements Source {
  readonly #place: string;
  readonly #settings: ContainerSettings;
  readonly #cache = new Map<string, CachedContainer>();
  #isPodman = false;
  /** The ids of the running containers in the last listing, joined into one text for comparison. */
  #running = "";

  /** `place` is the path of a socket, or a `tcp://` URL. */
  constructor(place: string, settings: ContainerSettings) {
    this.#place = place.replace(/^unix:(\/\/)?/, "").replace(/^tcp:/, "http:");
    this.#settings = settings;
  }

  /** Inspects only containers that are new, that an event has named, or whose entry in the list has changed. */
  async list(): Promise<Listing> {
    // Collect the ids before the request, so that an entry which an event adds meanwhile is not deleted below.
    const cachedIds = [...this.#cache.keys()];
    const listed = await this.#read<Listed[]>("/containers/json?all=true");
    if (!Array.isArray(listed)) throw new Error(`${this.#place} is not Docker's API`);
    this.#running = runningIn(listed);
    const ids = new Set(listed.map(({ Id }) => Id));
    for (const id of cachedIds) if (!ids.has(id)) this.#cache.delete(id);
    await mapLimited(listed, async (entry) => this.#inspect(entry));
    const containers = listed.map((entry) => ({ id: shortId(entry), ...this.#cacheEntryOf(entry.Id) }));
    const { services, problems } = servicesOf(containers.flatMap(withStopSignalApplied), this.#settings);
    const failed = containers.filter(({ failure }) => failure !== undefined);
    return {
      services,
      problems: [...problems, ...failed.map(({ id, failure }) => `container ${id} cannot be inspected: ${failure}`)],
      // The services of a container that could never be inspected are unknown, so keep all rows that start with its id.
      mayHave: (serviceId) => failed.some(({ id, container }) => container === undefined && serviceId.startsWith(id)),
    };
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    await Promise.all([this.#followEvents(onChanged, signal), this.#poll(onChanged, signal)]);
  }

  async #inspect(entry: Listed): Promise<void> {
    const cached = this.#cacheEntryOf(entry.Id);
    const outline = outlineOf(entry);
    if (cached.outline === outline) return;
    cached.outline = outline; // An event during the inspection clears it again.
    try {
      cached.container = await this.#read<Container>(`/containers/${entry.Id}/json`);
      cached.failure = undefined;
    } catch (thrown) {
      cached.outline = undefined;
      cached.failure = messageOf(thrown).replace(entry.Id, "ID");
      // Keep the last description, but believe the list if it says that the container is no longer running.
      if (cached.container !== undefined && entry.State !== undefined && entry.State !== "running")
        cached.container = { ...cached.container, State: { Status: entry.State } };
    }
  }

  /**
   * Follows the event stream, and reconnects if it breaks. Each new connection triggers a listing, because events may
   * have been missed.
   */
  async #followEvents(onChanged: () => void, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const input = await this.#open(`/events?filters=${encodeURIComponent('{"type":["container"]}')}`, signal);
        for (const cached of this.#cache.values()) cached.outline = undefined;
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
   * also retries failed inspections.
   */
  async #poll(onChanged: () => void, signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await delay(RETRY_AFTER_MS, undefined, { signal }).catch(() => undefined)) {
      if ([...this.#cache.values()].some(({ failure }) => failure !== undefined)) onChanged();
      if (!this.#isPodman) continue;
      // `list` reports a failure.
      const running = await this.#read<Listed[]>("/containers/json").catch(() => undefined);
      if (running === undefined || runningIn(running) !== this.#running) onChanged();
    }
  }

  /** Applies an event, and returns whether it can affect the services. */
  #applyEvent({ Action = "", Actor: { ID = "", Attributes } = {} }: DockerEvent): boolean {
    if (!RELEVANT_ACTIONS.test(Action)) return false;
    const cached = this.#cacheEntryOf(ID);
    cached.outline = undefined;
    // Docker sends a `kill` event for every signal, including those that do not stop the container.
    if (Action === "kill") cached.signals.set(Attributes?.signal ?? "", systemNow().monotonicMs);
    if (Action === "start") cached.signals.clear();
    return true;
  }

  #cacheEntryOf(id: string): CachedContainer {
    const cached = this.#cache.get(id) ?? { signals: new Map() };
    this.#cache.set(id, cached);
    return cached;
  }

  /** Returns undefined for status 404, as when a container has just been removed. */
  async #read<T>(path: string): Promise<T | undefined> {
    const response = await this.#open(path, AbortSignal.timeout(TIMEOUT_MS));
    this.#isPodman ||= "libpod-api-version" in response.headers;
    if (response.statusCode === 200) return (await json(response)) as T;
    if (response.resume().statusCode === 404) return undefined;
    throw new Error(`${this.#place} answers ${path} with status ${response.statusCode}`);
  }

  async #open(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const request = this.#place.startsWith("http:")
      ? get(new URL(path, this.#place), { signal })
      : get({ socketPath: this.#place, path, signal });
    request.on("error", () => undefined); // A later error also ends the response.
    return ((await once(request, "response")) as [IncomingMessage])[0];
  }
}

/**
 * Marks a container as stopping as soon as it has received its stop signal, so that its connections can drain before it
 * exits.
 */
function withStopSignalApplied({ container, signals }: CachedContainer): Container[] {
  if (container === undefined) return [];
  const { monotonicMs } = systemNow();
  const isStopping = [...signals].some(([signal, atMs]) => isEnding(container, signal, monotonicMs - atMs));
  return [isStopping ? { ...container, State: { Status: "stopping" } } : container];
}

/**
 * Summarises a list entry to detect changes. It takes only the health from `Status`, because that text also has the
 * container's age.
 */
function outlineOf({ State, Status = "", NetworkSettings }: Listed): string {
  return JSON.stringify([State, /\(.*health.*\)/.exec(Status)?.[0], NetworkSettings?.Networks]);
}

function runningIn(listed: readonly Listed[]): string {
  return String(listed.flatMap(({ Id, State }) => (State === "running" ? [Id] : [])).sort());
}
