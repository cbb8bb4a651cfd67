/**
 * Follows the event stream of Docker or Podman, and reconnects if it breaks. Each connection asks for the events since
 * the last one, because they are the only trace of a container that crashed and was removed in the meantime.
 */
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { systemNow } from "@patina/system";
import type { ContainerEvent } from "./container.ts";
import type { DockerApi } from "./docker-api.ts";
import { signalNumber } from "./runs.ts";
import { REMEMBERED_MS } from "./successors.ts";

const RECONNECT_AFTER_MS = 1000;
/** The engine does not mark the end of the earlier events, so they count as complete after this much silence. */
const REPLAY_QUIET_MS = 250;
const REPLAY_WAIT_MAX_MS = 2000;
const FILTERS = encodeURIComponent('{"type":["container","network"]}');
const KINDS = new Map<string, ContainerEvent["kind"]>([
  ["create", "create"],
  ["start", "start"],
  ["kill", "signal"],
  ["stop", "stop"],
  ["oom", "oom"],
  ["die", "exit"],
  ["destroy", "remove"],
  ["remove", "remove"],
]);
const OTHER_CHANGES = /^(restart|pause|unpause|rename|health_status|connect|disconnect)/;

interface EngineEvent {
  readonly Type?: string;
  readonly Action?: string;
  readonly timeNano?: number;
  /** Only Podman has this field. */
  readonly HealthStatus?: string;
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Readonly<Record<string, string>> };
}

export interface EventListener {
  /** A container has changed. `event` is set if the model of containers needs to know how. */
  onEvent(id: string, event: ContainerEvent | undefined): void;
  /** The stream has opened or failed, so any container may have changed. */
  onGap(): void;
}

export class EngineEvents {
  readonly #api: DockerApi;
  /** The time of the last event. Until there is one, or a first connection, no earlier events are wanted. */
  #heardAtMs: number | undefined;
  /** While earlier events may still arrive, the monotonic time at which they count as complete. */
  #replayEndsMs = 0;

  constructor(api: DockerApi, heardAtMs: number | undefined) {
    this.#api = api;
    this.#heardAtMs = heardAtMs;
  }

  /** Without this wait, a stop that was requested while the registrar was down would briefly count as a crash. */
  async untilReplayed(): Promise<void> {
    const limitMs = systemNow().monotonicMs + REPLAY_WAIT_MAX_MS;
    while (systemNow().monotonicMs < Math.min(limitMs, this.#replayEndsMs)) await delay(REPLAY_QUIET_MS / 5);
  }

  async follow(listener: EventListener, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#read(listener, signal).catch(() => {
        this.#replayEndsMs = 0;
        listener.onGap(); // The resulting listing runs into the same error, and reports it.
      });
      await delay(RECONNECT_AFTER_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async #read(listener: EventListener, signal: AbortSignal): Promise<void> {
    const { wallMs: openedAtMs, monotonicMs } = systemNow();
    const sinceMs = Math.max(openedAtMs - REMEMBERED_MS, Math.min(this.#heardAtMs ?? Infinity, openedAtMs));
    const isBehind = sinceMs < openedAtMs;
    if (isBehind) this.#replayEndsMs = monotonicMs + REPLAY_WAIT_MAX_MS;
    const since = isBehind ? `&since=${(sinceMs / 1000).toFixed(3)}` : "";
    const input = await this.#api.open(`/events?filters=${FILTERS}${since}`, signal);
    this.#heardAtMs = sinceMs;
    if (isBehind) this.#replayEndsMs = systemNow().monotonicMs + REPLAY_QUIET_MS;
    listener.onGap();
    for await (const line of createInterface({ input })) {
      const event = JSON.parse(line) as EngineEvent;
      const atMs = event.timeNano === undefined ? systemNow().wallMs : Math.floor(event.timeNano / 1e6);
      if (atMs < openedAtMs) this.#replayEndsMs = systemNow().monotonicMs + REPLAY_QUIET_MS;
      this.#heardAtMs = atMs;
      pass(event, atMs, listener);
    }
  }
}

function pass(
  { Type, Action = "", Actor = {}, HealthStatus }: EngineEvent,
  atMs: number,
  listener: EventListener,
): void {
  const { ID: id = "", Attributes: attributes = {} } = Actor;
  const isUnhealthy = Action === "health_status" && (HealthStatus ?? attributes["health_status"]) === "unhealthy";
  const kind = Type === "network" ? undefined : isUnhealthy ? "unhealthy" : KINDS.get(Action);
  if (kind === undefined) {
    // Docker's network events name the container in an attribute, and Podman's in the id.
    if (OTHER_CHANGES.test(Action))
      listener.onEvent(Type === "network" ? (attributes["container"] ?? id) : id, undefined);
    return;
  }
  const { signal = "", exitCode } = attributes;
  const status = kind === "exit" && exitCode !== undefined ? Number(exitCode) : undefined;
  listener.onEvent(id, { id, kind, atMs, value: kind === "signal" ? signalNumber(signal) : status, attributes });
}
