/**
 * The types for `patina register --docker`, which registers a host's containers as services. `Container` is a container
 * as Docker's or Podman's API describes it, and `ContainerSettings` holds the command's options.
 */
import type { Reason } from "../listing.ts";

type Ports = Readonly<Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[] | null>> | null;

/** The fields that the registrar uses from the response to `GET /containers/ID/json`. */
export interface Container {
  readonly Id: string;
  readonly Name?: string;
  readonly Created?: string;
  /** How often the restart policy has restarted the container since a user started it. */
  readonly RestartCount?: number;
  readonly State: {
    readonly Status: string;
    readonly Running?: boolean;
    /** Only in Podman's own API, since version 5. Any signal from `podman kill` sets it too. */
    readonly StoppedByUser?: boolean;
    readonly StartedAt?: string;
    readonly FinishedAt?: string;
    readonly ExitCode?: number;
    readonly OOMKilled?: boolean;
    /** Why the engine could not start the container. */
    readonly Error?: string;
    readonly Health?: {
      readonly Status?: string;
      readonly Log?: readonly { readonly Output?: string }[] | null;
    } | null;
  };
  readonly Config: {
    readonly Image?: string;
    readonly Labels?: Readonly<Record<string, string>> | null;
    readonly Env?: readonly string[] | null;
    readonly ExposedPorts?: object | null;
    readonly StopSignal?: string | number;
    /** In seconds. */
    readonly StopTimeout?: number | null;
  };
  readonly HostConfig?: {
    /** Set by `--rm`, and for every Quadlet container. */
    readonly AutoRemove?: boolean;
    readonly NetworkMode?: string;
    readonly PortBindings?: Ports;
    readonly PublishAllPorts?: boolean;
    readonly RestartPolicy?: { readonly Name?: string };
  };
  readonly NetworkSettings?: {
    readonly Ports?: Ports;
    readonly Networks?: Readonly<
      Record<string, { readonly IPAddress?: string; readonly GlobalIPv6Address?: string }>
    > | null;
  };
}

export interface JudgedContainer extends Container {
  /** Set if the container has crashed, keeps restarting or could not be started. */
  readonly crash?: Reason | undefined;
  /** Set if the container is running, but its last runs have all ended before they were healthy. */
  readonly failedStarts?: Reason | undefined;
  /** How the container ended, if that is no failure. */
  readonly ending?: string | undefined;
}

/** An event of the engine that the model of containers uses. */
export interface ContainerEvent {
  readonly id: string;
  readonly kind: "create" | "start" | "signal" | "stop" | "oom" | "unhealthy" | "exit" | "remove";
  readonly atMs: number;
  /** The number of a signal, or the status of an exit. Podman does not say which signal it has sent. */
  readonly value?: number | undefined;
  /** The container's labels, together with its `name` and `image`. */
  readonly attributes?: Readonly<Record<string, string>> | undefined;
}

export interface ContainerSettings {
  /** The worker's address. */
  readonly host: string;
  /**
   * Set by `--internal`: other hosts can reach a container's own IP address, so that is registered instead of a
   * published port.
   */
  readonly isInternal: boolean;
  /** With `isInternal`, the network whose address is used, provided that the container is in it. */
  readonly network: string | undefined;
  /**
   * How to name the app for Compose's service `db` in the project `shop`: `service` gives `db`, and `project` gives
   * `shop-db`. The default is `db`, with a warning if several projects share that name.
   */
  readonly composeNames: "service" | "project" | undefined;
}

export function shortId({ Id }: Pick<Container, "Id">): string {
  return Id.slice(0, 12);
}

/** The label in which Podman names the systemd unit of a container, as for Quadlet. */
export const UNIT_LABEL = "PODMAN_SYSTEMD_UNIT";

export function nameOf({ Id, Name = "" }: Pick<Container, "Id" | "Name">): string {
  return Name.replace(/^\//, "") || shortId({ Id });
}

/** Converts one of the engine's times. A time that is missing or unset gives 0. */
export function msOf(time: string | undefined): number {
  return Math.max(0, Date.parse(time ?? "") || 0);
}
