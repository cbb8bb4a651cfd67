/**
 * The types for `patina register --docker`, which registers a host's containers as services. `Container` is a container
 * as Docker's or Podman's API describes it, and `ContainerSettings` holds the command's options.
 */
import type { Reason } from "../listing.js";

type Ports = Readonly<Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[] | null>> | null;

/** The fields that the registrar uses from the response to `GET /containers/ID/json`. */
export interface Container {
  readonly Id: string;
  readonly Name?: string;
  /** How often the restart policy has restarted the container since a user started it. */
  readonly RestartCount?: number;
  readonly State: {
    readonly Status: string;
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
  /** Set if the container has crashed, or keeps restarting. */
  readonly crash?: Reason;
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
