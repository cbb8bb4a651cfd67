/**
 * The entry points of `patina register` on a worker. `keepRegistered` opens the chosen sources of services (Docker,
 * files and Consul), and runs one `Registrar` for each, with shared health checks. `leave` implements `--leave`, which
 * removes everything that was registered.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import type { Self } from "@patina/consul-protocol";
import { waitForAgent } from "./agent-wait.js";
import { HealthChecks } from "./checks/health.js";
import { TtlReports } from "./checks/ttl-reports.js";
import { consulListener, ownAgent } from "./consul/catalog-relay.js";
import { ConsulAgent } from "./consul/consul-agent.js";
import { Registrations } from "./consul/registrations.js";
import type { ContainerSettings } from "./containers/container.js";
import { Docker } from "./containers/docker.js";
import { ServiceFiles } from "./files/service-files.js";
import type { ConsulApi } from "./follow/consul-api.js";
import { FollowedConsul, type Names } from "./follow/followed-consul.js";
import { chooseConsulSource } from "./follow/switching.js";
import { Lease } from "./lease.js";
import { type Source, type SourceName, SOURCES } from "./listing.js";
import { OwnRows, type StoredRows } from "./own-rows.js";
import { Registrar } from "./registrar.js";
import { forgetState } from "./state-file.js";
import { WorkerAddress } from "./worker-address.js";
import type { Say } from "./say.js";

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
  readonly agent: ConsulAgent | undefined;
  /** The rows of each source at the start. */
  readonly stored: ReadonlyMap<SourceName, StoredRows>;
}

/** Runs until `stop`. */
export async function keepRegistered(worker: Worker, wanted: Sources, stop: AbortSignal): Promise<void> {
  const { client, stateDir, say } = worker;
  const { isOnlyPassing } = wanted;
  const address = new WorkerAddress(client, worker.self.host, worker.isHostFixed);
  const self = withHostOf(address, worker.self);
  const { node } = self;
  const place = { dir: stateDir, worker: node };
  const opened = await waitForAgent(async () => openSources({ ...worker, self }, wanted, address), say, stop);
  if (opened === undefined) return;
  const { sources, agent, stored } = opened;
  const statesIn = (rows: StoredRows): Map<string, string> =>
    new Map([...rows].map(([id, { state }]) => [id, String(state)]));
  const earlier = new Map([...stored].map(([name, rows]) => [name, statesIn(rows)]));
  // Maintenance mode that was set through the Consul API stays in effect, even if this run has no Consul source.
  const keptMaintenance = sources.has("consul") ? undefined : new Registrations(place).listing().maintenance;
  const health = new HealthChecks({ worker: address, earlier, keptMaintenance, reports: new TtlReports(place, say) });
  const registrars = [...sources].map(([name, source]) => {
    const parts = { rows: new OwnRows(client, node, name), lease: new Lease(client, name), health };
    const options = { name, source, earlier: stored.get(name) ?? new Map(), worker: address, isOnlyPassing, say };
    return { name, source, registrar: new Registrar({ ...options, ...parts }) };
  });
  try {
    const wakeAll = (): void => registrars.forEach(({ registrar }) => registrar.wake());
    address.onChanged(() => {
      say(`the worker's address is now ${address.host}`);
      wakeAll();
    });
    await address.follow(stop);
    // Load the service files before serving the Consul API, because its first request may refer to one of their
    // services.
    const fileListing = await sources
      .get("file")
      ?.list()
      .catch(() => undefined);
    if (fileListing !== undefined) health.follow("file", fileListing);
    // Consul API requests wait for their rows to be written, but not for Docker, which may be slow to list its
    // containers.
    const awaitedRegistrars = registrars.filter(({ name }) => name !== "docker");
    const server = await agent?.serve(health, wakeAll, async () => {
      await Promise.all(awaitedRegistrars.map(async ({ registrar }) => registrar.untilListed()));
    });
    say(`registering for ${node} in ${self.datacenter}, at ${address.host}. The rows stay when this command ends.`);
    await Promise.all(
      registrars.flatMap(({ source, registrar }) => [
        registrar.run(stop),
        source.watch?.(registrar.wake, stop) ?? Promise.resolve(),
      ]),
    ).finally(() => void server?.close());
  } finally {
    health.stop();
  }
}

/**
 * Creates the sources and reads their rows. It starts no background work, so it can be retried while the agent is down.
 */
async function openSources(
  { client, self, stateDir, say }: Worker,
  { docker, servicesDir, consul, fromConsul }: Sources,
  address: WorkerAddress,
): Promise<Opened> {
  const place = { dir: stateDir, worker: self.node };
  const sources = new Map<SourceName, WatchedSource>();
  if (docker !== undefined) sources.set("docker", new Docker(docker.socket, withHostOf(address, docker)));
  if (servicesDir !== undefined) sources.set("file", new ServiceFiles(servicesDir, place, consul !== undefined));
  if ((consul ?? fromConsul) !== undefined) await chooseConsulSource(client, place, fromConsul !== undefined);
  const catalog = consul?.catalog === undefined ? ownAgent(client) : consulListener(consul.catalog);
  const agent = consul && new ConsulAgent({ address: consul.address, catalog, place, self, say });
  if (agent !== undefined) sources.set("consul", agent);
  const readConsulRowNames = async (): Promise<Names> => {
    const { rows } = await new OwnRows(client, self.node, "consul").read();
    return new Map([...rows].map(([id, { app }]) => [id, String(app)]));
  };
  if (fromConsul !== undefined)
    sources.set("consul", new FollowedConsul(fromConsul, readConsulRowNames, { name: self.node, place: address }));
  const stored = new Map<SourceName, StoredRows>();
  for (const name of sources.keys()) stored.set(name, (await new OwnRows(client, self.node, name).read()).rows);
  return { sources, agent, stored };
}

/** Copies an object, and adds a `host` getter that always returns the worker's current host. */
function withHostOf<T extends object>(address: WorkerAddress, others: T): T & { readonly host: string } {
  return {
    ...others,
    get host() {
      return address.host;
    },
  };
}

/** Removes the worker's registered rows, their leases, and all that the registrar remembers. */
export async function leave({ client, self, stateDir, say }: Worker): Promise<void> {
  for (const name of SOURCES) await leaveSource({ client, say }, self.node, name);
  forgetState({ dir: stateDir, worker: self.node });
}

/** Deletes all rows of one source, and then ends its lease. */
export async function leaveSource(
  { client, say }: Pick<Worker, "client" | "say">,
  worker: string,
  source: string,
): Promise<void> {
  const [problem] = await new OwnRows(client, worker, source).write(new Map(), say);
  if (problem !== undefined) throw new AppError("sql-error", problem);
  await new Lease(client, source).end();
}
