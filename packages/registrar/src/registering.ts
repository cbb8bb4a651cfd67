/**
 * The entry points of `patina register`, which keeps a row in the `machines` table for each service on a worker (a host
 * that runs apps). The services come from up to three sources: Docker, files and Consul. `keepRegistered` runs one
 * `Registrar` for each source, and `leave` implements `--leave`.
 */
import { AppError } from "@patina/base";
import { waitForAgent } from "./agent-wait.ts";
import { HealthChecks } from "./checks/health.ts";
import { TtlReports } from "./checks/ttl-reports.ts";
import { Registrations } from "./consul/registrations.ts";
import { Lease } from "./lease.ts";
import { SOURCES } from "./listing.ts";
import { openSources, type Sources, withCurrentHost, type Worker } from "./open-sources.ts";
import { OwnRows } from "./own-rows.ts";
import { Registrar } from "./registrar.ts";
import type { StoredRows } from "./row-changes.ts";
import { forgetState, type StateLocation } from "./state-file.ts";
import { WorkerAddress } from "./worker-address.ts";

/** Keeps the worker's rows in step with the `wanted` sources until `stop` aborts. */
export async function keepRegistered(worker: Worker, wanted: Sources, stop: AbortSignal): Promise<void> {
  const { client, stateDir, say } = worker; // `say` prints a line for the user.
  const { isOnlyPassing } = wanted;
  const address = new WorkerAddress(client, worker.self.host, worker.isHostFixed);
  // `self` describes this worker. Its `host` always has the current value of `address`.
  const self = withCurrentHost(address, worker.self);
  const { node } = self;
  const opened = await waitForAgent(async () => openSources({ ...worker, self }, wanted, address), say, stop);
  // The command was stopped while it waited for the local agent.
  if (opened === undefined) return;
  const { sources, consulServer, rowsAtStart } = opened;

  const health = createHealthChecks(opened, address, { dir: stateDir, worker: node }, say);
  // A registrar writes its source's rows, and renews a lease that tells the agent that those rows are current.
  const registrars = [...sources].map(([name, source]) => {
    const rows = new OwnRows(client, node, name);
    const lease = new Lease(client, name);
    const earlier = rowsAtStart.get(name) ?? new Map();
    const options = { name, source, earlier, worker: address, isOnlyPassing, say, rows, lease, health };
    return { name, source, registrar: new Registrar(options) };
  });

  try {
    const wakeAll = (): void => registrars.forEach(({ registrar }) => registrar.wake());
    address.onChanged(() => {
      say(`the worker's address is now ${address.host}`);
      wakeAll();
    });
    await address.startRefreshing(stop);

    // Start the health checks of the file-based services before serving the Consul API, because the first API request
    // may refer to such a service.
    const fileListing = await sources
      .get("file")
      ?.list()
      .catch(() => undefined);
    if (fileListing !== undefined) health.syncWithListing("file", fileListing);
    // A Consul API request waits until the registrars have written their rows. The Docker registrar is left out,
    // because Docker may be slow to list its containers.
    const awaitedRegistrars = registrars.filter(({ name }) => name !== "docker");
    const untilRowsWritten = async (): Promise<void> => {
      await Promise.all(awaitedRegistrars.map(async ({ registrar }) => registrar.wakeAndWaitForPass()));
    };
    const server = await consulServer?.serve(health, wakeAll, untilRowsWritten);

    say(`registering for ${node} in ${self.datacenter}, at ${address.host}. The rows stay when this command ends.`);
    // Each source wakes its registrar when its services change.
    const runningTasks = registrars.flatMap(({ source, registrar }) => [
      registrar.run(stop),
      source.watch?.(registrar.wake, stop) ?? Promise.resolve(),
    ]);
    await Promise.all(runningTasks).finally(() => void server?.close());
  } finally {
    health.stop();
  }
}

/** Creates the health checks that all sources share, from the rows and the state files that the last run left. */
function createHealthChecks(
  { sources, rowsAtStart }: Awaited<ReturnType<typeof openSources>>,
  address: WorkerAddress,
  stateFiles: StateLocation,
  say: Worker["say"],
): HealthChecks {
  const statesAtStart = new Map([...rowsAtStart].map(([name, rows]) => [name, statesByServiceId(rows)]));
  // Maintenance mode that was set through the Consul API stays in effect, even if this run has no Consul source.
  const keptMaintenance = sources.has("consul") ? undefined : new Registrations(stateFiles).listing().maintenance;
  const reports = new TtlReports(stateFiles, say);
  return new HealthChecks({ worker: address, earlier: statesAtStart, keptMaintenance, reports });
}

function statesByServiceId(rows: StoredRows): Map<string, string> {
  return new Map([...rows].map(([id, { state }]) => [id, String(state)]));
}

/** Removes the worker's registered rows, their leases, and the registrar's state files. */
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
  // `write` makes the stored rows match the given ones, so an empty map deletes them all.
  const [problem] = await new OwnRows(client, worker, source).write(new Map(), say);
  if (problem !== undefined) throw new AppError("sql-error", problem);
  await new Lease(client, source).end();
}
