/** Lists the containers of Docker or Podman, and follows their events. It sends only GET requests, so a read-only proxy of the socket is enough. */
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
/** Also how often Podman is asked which containers run. */
const RETRY_AFTER_MS = 1000;
const CHANGES = /^(create|start|restart|die|stop|kill|pause|unpause|destroy|remove|health_status)/;

interface DockerEvent {
  readonly Action?: string;
  readonly Actor?: { readonly ID?: string; readonly Attributes?: { readonly signal?: string } };
}

/** The used part of an entry of `GET /containers/json`. */
interface Listed extends Pick<Container, "Id" | "NetworkSettings"> {
  readonly State?: string;
  readonly Status?: string;
}

interface Known {
  /** Its entry in the list when it was inspected. Undefined once an event has named it, or its inspection has failed. */
  outline?: string | undefined;
  container?: Container | undefined;
  failure?: string | undefined;
  /** When it got each signal since it started. */
  readonly signals: Map<string, number>;
}

export class Docker implements Source {
  readonly #place: string;
  readonly #settings: ContainerSettings;
  readonly #known = new Map<string, Known>();
  #isPodman = false;
  /** The containers that ran in the last list. */
  #running = "";

  /** `place` is the path of a socket, or a `tcp://` URL. */
  constructor(place: string, settings: ContainerSettings) {
    this.#place = place.replace(/^unix:(\/\/)?/, "").replace(/^tcp:/, "http:");
    this.#settings = settings;
  }

  /** Inspects only containers that are new, that an event has named, or whose entry in the list has changed. */
  async list(): Promise<Listing> {
    const before = [...this.#known.keys()];
    const listed = await this.#read<Listed[]>("/containers/json?all=true");
    if (!Array.isArray(listed)) throw new Error(`${this.#place} is not Docker's API`);
    this.#running = runningIn(listed);
    const ids = new Set(listed.map(({ Id }) => Id));
    for (const id of before) if (!ids.has(id)) this.#known.delete(id);
    await mapLimited(listed, async (entry) => this.#inspect(entry));
    const all = listed.map((entry) => ({ id: shortId(entry), ...this.#knownOf(entry.Id) }));
    const { services, problems } = servicesOf(all.flatMap(asItIsNow), this.#settings);
    const failed = all.filter(({ failure }) => failure !== undefined);
    return {
      services,
      problems: [...problems, ...failed.map(({ id, failure }) => `container ${id} cannot be inspected: ${failure}`)],
      mayHave: (row) => failed.some(({ id, container }) => container === undefined && row.startsWith(id)),
    };
  }

  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    await Promise.all([this.#followEvents(onChanged, signal), this.#poll(onChanged, signal)]);
  }

  async #inspect(entry: Listed): Promise<void> {
    const [known, outline] = [this.#knownOf(entry.Id), outlineOf(entry)];
    if (known.outline === outline) return;
    known.outline = outline; // An event during the inspection clears it again.
    try {
      known.container = await this.#read<Container>(`/containers/${entry.Id}/json`);
      known.failure = undefined;
    } catch (thrown) {
      [known.outline, known.failure] = [undefined, messageOf(thrown).replace(entry.Id, "ID")];
      // Its last description stays, but the list knows better whether it runs.
      if (known.container !== undefined && entry.State !== undefined && entry.State !== "running")
        known.container = { ...known.container, State: { Status: entry.State } };
    }
  }

  /** Also calls `onChanged` whenever the stream has opened, so that no event falls between a list and the stream. */
  async #followEvents(onChanged: () => void, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const input = await this.#open(`/events?filters=${encodeURIComponent('{"type":["container"]}')}`, signal);
        for (const known of this.#known.values()) known.outline = undefined;
        onChanged();
        for await (const line of createInterface({ input }))
          if (this.#take(JSON.parse(line) as DockerEvent)) onChanged();
      } catch {
        onChanged(); // The list meets the same fault, and reports it.
      }
      await delay(RETRY_AFTER_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Podman sends no event when it begins to stop a container, but no longer lists it as running. Failed inspections are repeated here too. */
  async #poll(onChanged: () => void, signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await delay(RETRY_AFTER_MS, undefined, { signal }).catch(() => undefined)) {
      if ([...this.#known.values()].some(({ failure }) => failure !== undefined)) onChanged();
      if (!this.#isPodman) continue;
      const running = await this.#read<Listed[]>("/containers/json").catch(() => undefined); // The list reports it.
      if (running === undefined || runningIn(running) !== this.#running) onChanged();
    }
  }

  #take({ Action = "", Actor: { ID = "", Attributes } = {} }: DockerEvent): boolean {
    if (!CHANGES.test(Action)) return false;
    const known = this.#knownOf(ID);
    known.outline = undefined;
    if (Action === "kill") known.signals.set(Attributes?.signal ?? "", systemNow().monotonicMs);
    if (Action === "start") known.signals.clear();
    return true;
  }

  #knownOf(id: string): Known {
    const known = this.#known.get(id) ?? { signals: new Map() };
    this.#known.set(id, known);
    return known;
  }

  /** Undefined for a container that has been removed meanwhile. */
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

/** A container that was told to end loses its traffic at once, so that connections can drain. */
function asItIsNow({ container, signals }: Known): Container[] {
  if (container === undefined) return [];
  const { monotonicMs } = systemNow();
  const isTold = [...signals].some(([signal, atMs]) => isEnding(container, signal, monotonicMs - atMs));
  return [isTold ? { ...container, State: { Status: "stopping" } } : container];
}

/** `Status` also has the container's age, which is no change. */
function outlineOf({ State, Status = "", NetworkSettings }: Listed): string {
  return JSON.stringify([State, /\(.*health.*\)/.exec(Status)?.[0], NetworkSettings?.Networks]);
}

function runningIn(listed: readonly Listed[]): string {
  return String(listed.flatMap(({ Id, State }) => (State === "running" ? [Id] : [])).sort());
}
