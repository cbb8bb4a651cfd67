/**
 * A container engine in memory, with a clock of its own, for tests of the registrar's model. Its inspections and events
 * follow those of Docker 20.10 and Podman 5.8, which the table of a container's life runs for real.
 */
import { must } from "@patina/base";
import { type Container, type ContainerEvent, UNIT_LABEL } from "../containers/container.ts";

export interface RunOptions {
  readonly app?: string;
  /** The published port, null if the engine chooses it, or 0 for a job. */
  readonly port?: number | null;
  readonly rm?: boolean;
  readonly restart?: string;
  readonly unit?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

const NEVER = "0001-01-01T00:00:00Z";

export class SimulatedEngine {
  readonly isPodman: boolean;
  nowMs = Date.parse("2027-01-01T00:00:00Z");
  /** The events that nobody has taken yet. */
  readonly events: ContainerEvent[] = [];
  /** By name. */
  readonly containers = new Map<string, Container>();
  #created = 0;

  constructor(isPodman: boolean) {
    this.isPodman = isPodman;
  }

  create(name: string, { app = "web", port = 8080, rm = false, restart = "no", unit, labels }: RunOptions = {}): void {
    const PortBindings = port === 0 ? {} : { "80/tcp": [{ HostIp: "", HostPort: String(port ?? "") }] };
    this.containers.set(name, {
      Id: `c${++this.#created}`,
      Name: `/${name}`,
      Created: this.#now(),
      RestartCount: 0,
      State: { Status: "created", StartedAt: NEVER, FinishedAt: NEVER },
      Config: { Image: "tiny", Labels: { "patina.app": app, ...(unit && { [UNIT_LABEL]: unit }), ...labels } },
      HostConfig: { AutoRemove: rm || unit !== undefined, PortBindings, RestartPolicy: { Name: restart } },
    });
    this.#emit(name, "create");
  }

  run(name: string, options?: RunOptions): void {
    this.create(name, options);
    this.start(name);
  }

  start(name: string, RestartCount = 0): void {
    const { State, HostConfig } = this.#get(name);
    const running = { Status: "running", StartedAt: this.#now(), FinishedAt: State.FinishedAt ?? NEVER, ExitCode: 0 };
    const NetworkSettings = { Ports: HostConfig?.PortBindings ?? null };
    this.containers.set(name, { ...this.#get(name), RestartCount, State: running, NetworkSettings });
    this.#emit(name, "start");
  }

  /** Applies the restart policy to a container that has exited. */
  restart(name: string): void {
    this.start(name, (this.#get(name).RestartCount ?? 0) + 1);
  }

  failToStart(name: string, error: string): void {
    this.setState(name, { Error: error });
    if (this.#get(name).HostConfig?.AutoRemove === true) this.remove(name);
  }

  signal(name: string, signal: number): void {
    if (this.isPodman) this.setState(name, { StoppedByUser: true });
    this.#emit(name, "signal", this.isPodman ? undefined : signal);
  }

  findUnhealthy(name: string): void {
    this.setState(name, { Health: { Status: "unhealthy" } });
    if (this.isPodman) this.#emit(name, "unhealthy");
  }

  beginStop(name: string): void {
    if (this.isPodman) this.setState(name, { Status: "stopping", StoppedByUser: true });
    else this.signal(name, 15);
  }

  finishStop(name: string, status: number): void {
    this.exit(name, status, this.isPodman ? undefined : "stop");
  }

  stop(name: string, status: number): void {
    this.beginStop(name);
    this.finishStop(name, status);
  }

  exit(name: string, status: number, cause?: "stop" | "oom"): void {
    if (cause === "oom" && !this.isPodman) this.#emit(name, "oom");
    this.setState(name, { Status: "exited", ExitCode: status, FinishedAt: this.#now(), OOMKilled: cause === "oom" });
    this.containers.set(name, { ...this.#get(name), NetworkSettings: {} });
    this.#emit(name, "exit", status);
    if (cause === "stop") this.#emit(name, "stop");
    if (this.#get(name).HostConfig?.AutoRemove === true) this.remove(name);
  }

  remove(name: string): void {
    this.#emit(name, "remove");
    this.containers.delete(name);
  }

  loseEvents(): void {
    this.events.length = 0;
  }

  setState(name: string, state: Partial<Container["State"]>): void {
    const container = this.#get(name);
    this.containers.set(name, { ...container, State: { ...container.State, ...state } });
  }

  #emit(name: string, kind: ContainerEvent["kind"], value?: number): void {
    const { Id: id, Config } = this.#get(name);
    const attributes = { ...Config.Labels, name, image: Config.Image ?? "" };
    this.events.push({ id, kind, atMs: Date.parse(this.#now()), value, attributes });
  }

  #get(name: string): Container {
    return must(this.containers.get(name), `the container ${name}`);
  }

  /** Each action takes a moment. */
  #now(): string {
    return new Date((this.nowMs += 5)).toISOString();
  }
}
