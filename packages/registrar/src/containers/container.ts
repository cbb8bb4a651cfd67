/** A container as Docker and Podman describe it, and the settings that turn containers into services. */

/** The used part of `GET /containers/ID/json`. */
export interface Container {
  readonly Id: string;
  readonly State: {
    readonly Status: string;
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
  /** Other hosts reach a container's own address. */
  readonly isInternal: boolean;
  /** The network of that address, for containers that are in it. */
  readonly network: string | undefined;
  /** The app of Compose's service `db` in the project `shop`: `db`, or `shop-db`. Undefined: `db`, with a warning if projects share it. */
  readonly composeNames: "service" | "project" | undefined;
}

export function shortId({ Id }: Pick<Container, "Id">): string {
  return Id.slice(0, 12);
}
