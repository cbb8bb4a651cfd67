/**
 * The interface between the registrar and its sources of services: Docker, service files, Consul and Kubernetes. A
 * source returns a listing of all its current services, and the registrar makes the rows of the `machines` table match
 * that listing.
 */
import type { CheckStatus, SeparateCheck, Service } from "@patina/consul-protocol";

export const SOURCES = ["docker", "file", "consul"] as const;
/** A worker's registrar uses the sources in `SOURCES`. A Kubernetes cluster has a registrar of its own. */
export type SourceName = (typeof SOURCES)[number] | "kubernetes";

/** Used in place of a service id for a check or maintenance mode that applies to all services of the worker. */
export const WHOLE_WORKER = "";

export function describeServiceOrWorker(serviceId: string): string {
  return serviceId === WHOLE_WORKER ? "the worker" : `service ${serviceId}`;
}

export interface Reason {
  /** A short description that stays the same while a service keeps failing, unlike `output`. */
  readonly cause: string;
  readonly output: string;
}

/** A service as its source reports it. */
export interface DiscoveredService extends Service {
  /** The state according to the source, which defaults to `started`. A failing check turns `started` into `stopped`. */
  readonly state?: "created" | "started" | "stopped";
  /** A failure that the source itself has seen, such as a container's crash or its failing `HEALTHCHECK`. */
  readonly failure?: Reason | undefined;
  /** Why the service's last starts have failed. It then counts as failing, not as starting, until its checks pass. */
  readonly failedStarts?: Reason | undefined;
  /** Why the service is not started although it has not failed, such as `the container is paused`. */
  readonly stateCause?: string | undefined;
  /** The container that runs the service, and the systemd unit that Podman says it belongs to. */
  readonly container?: { readonly name: string; readonly image: string; readonly unit?: string | undefined };
  /** The results of checks that the source runs itself, as Consul does. They count like the registrar's own checks. */
  readonly results?: readonly { readonly name: string; readonly status: CheckStatus; readonly output: string }[];
  /**
   * True if the service should be serving but is not, and the source has no output that says why, as for a pod that is
   * not ready.
   */
  readonly isFailing?: boolean | undefined;
  /** True if no other host can connect to the service, so that its row gets no address. */
  readonly isUnreachable?: boolean;
  /** Identifies one run of the service's process. When it changes, the service's checks have to pass again. */
  readonly run?: string | undefined;
  /** True if the port is a container's published port, at which the engine's proxy may accept connections. */
  readonly isPublished?: boolean;
}

export interface Listing {
  readonly services: readonly DiscoveredService[];
  readonly problems: readonly string[];
  /**
   * The checks that are defined outside any service. Like `maintenance`, they also apply to the services of other
   * sources.
   */
  readonly checks?: readonly SeparateCheck[];
  /**
   * The reason for each service's maintenance mode, by service id. Such a service gets no traffic, but its checks keep
   * running.
   */
  readonly maintenance?: ReadonlyMap<string, string>;
  /** Whether a service id might belong to a file or container that the source cannot read. Its row is then kept. */
  readonly mayHave?: (id: string) => boolean;
}

export interface Source {
  list(): Promise<Listing>;
  /** Receives the services of the last listing that are started and pass their checks. */
  noteStarted?(services: readonly DiscoveredService[]): void;
}
