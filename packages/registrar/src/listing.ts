/** What a source tells the registrar. */
import type { CheckStatus, SeparateCheck, Service } from "@patina/consul-protocol";

export const SOURCES = ["docker", "file", "consul"] as const;
/** A worker has the first three. */
export type SourceName = (typeof SOURCES)[number] | "kubernetes";

/** In place of a service's id: all services of the worker. */
export const WHOLE_WORKER = "";

export function nameOf(serviceId: string): string {
  return serviceId === WHOLE_WORKER ? "the worker" : `service ${serviceId}`;
}

export interface Found extends Service {
  /** What the source itself knows. A failing check turns `started` into `stopped`. */
  readonly state?: "created" | "started" | "stopped";
  /** The output of a failing check that the source runs itself. */
  readonly failure?: string | undefined;
  /** Checks that the source runs itself, and that count like the registrar's own. */
  readonly results?: readonly { readonly name: string; readonly status: CheckStatus; readonly output: string }[];
  /** It is stopped although it is meant to serve, and the source has no output that says why. */
  readonly isFailing?: boolean | undefined;
  /** Nothing outside its worker can connect to it. */
  readonly isUnreachable?: boolean;
}

export interface Listing {
  readonly services: readonly Found[];
  readonly problems: readonly string[];
  /** These and `maintenance` also count for the services of other sources. */
  readonly checks?: readonly SeparateCheck[];
  /** By service, the reason why it is to get no traffic for now. Its checks run on. */
  readonly maintenance?: ReadonlyMap<string, string>;
  /** True for an id that may belong to something that the source cannot read. Its row is not deleted. */
  readonly mayHave?: (id: string) => boolean;
}

export interface Source {
  list(): Promise<Listing>;
}
