/**
 * The types for `patina register --docker`, which registers a host's containers as services. `Container` is a container
 * as Docker's or Podman's API describes it, and `ContainerSettings` holds the command's options.
 */

/** The fields that the registrar uses from the response to `GET /containers/ID/json`. */
export interface Container {
  readonly Id: string;
  readonly State: {
    readonly Status: string;
    readonly StartedAt?: string;
    readonly Health?: {
      readonly Status?: string;
      readonly Log?: readonly { readonly Output?: string }[] | null;
    } | null;
  };
  readonly Config: {
    readonly Labels?: Readonly<Record<string, string>> | null;
    readonly Env?: readonly string[] | null;
    readonly ExposedPorts?: object | null;
    readonly StopSignal?: string | number;
    /** In seconds. */
    readonly StopTimeout?: number | null;
  };
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly NetworkSettings?: {
    readonly Ports?: Readonly<
      Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[] | null>
    > | null;
    readonly Networks?: Readonly<
      Record<string, { readonly IPAddress?: string; readonly GlobalIPv6Address?: string }>
    > | null;
  };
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
