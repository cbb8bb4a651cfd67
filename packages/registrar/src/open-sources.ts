/**
 * Creates the sources of services that the flags of `patina register` choose, and reads the rows that each source
 * already has in the `machines` table. There are three sources:
 *
 * - `docker` lists the host's containers (`--docker`).
 * - `file` reads a directory of service files (`--services`).
 * - `consul` either takes the place of the local Consul agent (`--consul`), or mirrors a real one (`--from-consul`).
 */
import type { PatinaClient } from "@patina/api/client";
import type { Self } from "@patina/consul-protocol";
import { relayToConsulListener, relayToOwnAgent } from "./consul/catalog-relay.ts";
import { ConsulAgent } from "./consul/consul-agent.ts";
import { type ReadOtherRows, readOtherRows } from "./containers/compose-names.ts";
import type { ContainerSettings } from "./containers/container.ts";
import { Docker } from "./containers/docker.ts";
import { ServiceFiles } from "./files/service-files.ts";
import type { ConsulApi } from "./follow/consul-api.ts";
import type { Names } from "./follow/confirmed-services.ts";
import { FollowedConsul } from "./follow/followed-consul.ts";
import { switchConsulMode } from "./follow/switching.ts";
import type { Source, SourceName } from "./listing.ts";
import { OwnRows } from "./own-rows.ts";
import type { StoredRows } from "./row-changes.ts";
import type { Say } from "./say.ts";
import type { WorkerAddress } from "./worker-address.ts";

export interface Worker {
  /** A client for the worker's own agent. */
  readonly client: PatinaClient;
  /** The worker's name and region, and its host at the time when the registrar started. */
  readonly self: Self;
  /** True if the operator passed `--address`, so that the host does not follow the agent's advertised address. */
  readonly isHostFixed: boolean;
  readonly stateDir: string;
  readonly say: Say;
}

export interface Sources {
  readonly docker: ({ readonly socket: string } & Omit<ContainerSettings, "host">) | undefined;
  /** The directory of service files. This and the other sources are undefined if they are not in use. */
  readonly servicesDir: string | undefined;
  readonly consul: { readonly address: string; readonly catalog: string | undefined } | undefined;
  /**
   * This host's real Consul agent, which is to be mirrored. It cannot be combined with `consul`, because both write the
   * same rows.
   */
  readonly fromConsul: ConsulApi | undefined;
  /** If true, a check with the status `warning` stops its service. */
  readonly isOnlyPassing: boolean;
}

interface WatchedSource extends Source {
  watch?(onChanged: () => void, signal: AbortSignal): Promise<void>;
}

interface Opened {
  readonly sources: ReadonlyMap<SourceName, WatchedSource>;
  /** The server that imitates a local Consul agent, if the registrar runs with `--consul`. */
  readonly consulServer: ConsulAgent | undefined;
  /** The rows of each source at the start. */
  readonly rowsAtStart: ReadonlyMap<SourceName, StoredRows>;
}

/**
 * Creates the sources and reads their rows. It starts no background work, so it can be retried while the agent is down.
 */
export async function openSources(
  { client, self, stateDir, say }: Worker,
  { docker, servicesDir, consul, fromConsul }: Sources,
  address: WorkerAddress,
): Promise<Opened> {
  const stateLocation = { dir: stateDir, worker: self.node };
  const sources = new Map<SourceName, WatchedSource>();
  if (docker !== undefined) {
    const readOthers: ReadOtherRows = async (apps) => readOtherRows(client, self.node, apps);
    sources.set("docker", new Docker(docker.socket, withCurrentHost(address, docker), stateLocation, readOthers));
  }
  const takesTtlUpdates = consul !== undefined; // Services update their TTL checks through the imitated Consul agent.
  if (servicesDir !== undefined) sources.set("file", new ServiceFiles(servicesDir, stateLocation, takesTtlUpdates));

  // `--consul` and `--from-consul` write the same rows. If the operator has switched from one flag to the other,
  // `switchConsulMode` throws rather than let the new source delete rows that still get traffic.
  const isMirroring = fromConsul !== undefined;
  if (consul !== undefined || isMirroring) await switchConsulMode(client, stateLocation, isMirroring);

  // The imitated Consul agent forwards lookups to the URL in `--consul-catalog`, or else to this worker's Patina agent.
  const catalog = consul?.catalog === undefined ? relayToOwnAgent(client) : relayToConsulListener(consul.catalog);
  const consulServer = consul && new ConsulAgent({ address: consul.address, catalog, place: stateLocation, self, say });
  if (consulServer !== undefined) sources.set("consul", consulServer);

  // The mirror needs the service name of each existing row, by service id.
  const readConsulRowNames = async (): Promise<Names> => {
    const { rows } = await new OwnRows(client, self.node, "consul").read();
    return new Map([...rows].map(([id, { app }]) => [id, String(app)]));
  };
  if (fromConsul !== undefined)
    sources.set("consul", new FollowedConsul(fromConsul, readConsulRowNames, { name: self.node, place: address }));

  const rowsAtStart = new Map<SourceName, StoredRows>();
  for (const name of sources.keys()) rowsAtStart.set(name, (await new OwnRows(client, self.node, name).read()).rows);
  return { sources, consulServer, rowsAtStart };
}

/** Copies an object, and adds a `host` getter that always returns the worker's current host. */
export function withCurrentHost<T extends object>(address: WorkerAddress, others: T): T & { readonly host: string } {
  return {
    ...others,
    get host() {
      return address.host;
    },
  };
}
