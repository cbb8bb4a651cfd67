/** Lists the containers of Docker or Podman, and follows their events. It sends only GET requests, so a read-only proxy of the socket is enough. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { mapLimited } from "@patina/fleet";
import { systemNow } from "@patina/system";
import { type Container, serviceOf } from "./containers.js";
import type { Found, Listing, Source } from "./registrar.js";

const TIMEOUT_MS = 10_000;
const RETRY_AFTER_MS = 1000;
/** SIGINT, SIGQUIT, SIGKILL and SIGTERM. Others, such as SIGHUP, ask for a reload. */
const ENDING_SIGNALS = ["2", "3", "9", "15"];
/** A container that outlives such a signal for longer has ignored it. */
const DRAIN_MAX_MS = 120_000;
const CHANGES = /^(create|start|restart|die|stop|kill|pause|unpause|destroy|remove|health_status)/;

interface DockerEvent {
  readonly Action?: string;
  readonly Actor?: { readonly ID?: string; readonly Attributes?: { readonly signal?: string } };
}

export class Docker implements Source {
  readonly #place: string;
  readonly #isInternal: boolean;
  /** When containers were told to end. They lose their traffic at once, so that connections can drain. */
  readonly #ending = new Map<string, number>();

  /** `place` is the path of a socket, or a `tcp://` URL. */
  constructor(place: string, isInternal: boolean) {
    this.#place = place.replace(/^unix:(\/\/)?/, "").replace(/^tcp:/, "http:");
    this.#isInternal = isInternal;
  }

  async list(): Promise<Listing> {
    for (const [id, atMs] of this.#ending) if (systemNow().monotonicMs - atMs > DRAIN_MAX_MS) this.#ending.delete(id);
    const listed = await this.#read<{ Id: string }[]>("/containers/json?all=true");
    if (listed === undefined) throw new Error(`${this.#place} is not Docker's API`);
    const problems: string[] = [];
    let isWhole = true;
    const found = await mapLimited(listed, async ({ Id }): Promise<Found[]> => {
      let container: Container | undefined;
      try {
        container = await this.#read<Container>(`/containers/${Id}/json`);
        const service = container && serviceOf(container, this.#isInternal);
        if (service?.isUnreachable === true && service.state === "started") {
          problems.push(
            `container ${service.id} of ${service.app} has no address: publish its port, or use --internal`,
          );
        }
        return service === undefined ? [] : [this.#ending.has(Id) ? { ...service, state: "stopped" } : service];
      } catch (thrown) {
        isWhole &&= container !== undefined;
        problems.push(`container ${Id.slice(0, 12)} is left out: ${messageOf(thrown)}`);
        return [];
      }
    });
    return { services: found.flat(), problems, isWhole };
  }

  /** Also calls `onChanged` whenever the stream has opened, so that no event falls between a list and the stream. */
  async watch(onChanged: () => void, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const input = await this.#open(`/events?filters=${encodeURIComponent('{"type":["container"]}')}`, signal);
        onChanged();
        for await (const line of createInterface({ input }))
          if (this.#take(JSON.parse(line) as DockerEvent)) onChanged();
      } catch {
        onChanged(); // The list meets the same fault, and reports it.
      }
      await delay(RETRY_AFTER_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  #take({ Action = "", Actor: { ID = "", Attributes } = {} }: DockerEvent): boolean {
    if (Action === "kill" && ENDING_SIGNALS.includes(Attributes?.signal ?? ""))
      this.#ending.set(ID, systemNow().monotonicMs);
    if (Action === "start") this.#ending.delete(ID);
    return CHANGES.test(Action);
  }

  /** Undefined for a container that has been removed meanwhile. */
  async #read<T>(path: string): Promise<T | undefined> {
    const response = await this.#open(path, AbortSignal.timeout(TIMEOUT_MS));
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
