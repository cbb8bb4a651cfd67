/**
 * Builds a region's part of `patina apps explain`. The response says which of an app's machines are unhealthy and why,
 * and what this agent publishes for the app. It also describes the agent's own replica (gaps, quarantined changes and
 * reachable peers), so that the operator can tell how reliable the response is.
 */
import type { Api, GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import {
  containerOf,
  demotedRows,
  type EndpointRules,
  hasIgnoredZeroWeight,
  isSchedulerLease,
  type ListedMachine,
  listMachines,
  machineIdOf,
  type MachineRow,
  type RegionMachines,
  NO_WORKER,
  REASON_TEXTS,
  rowPrefix,
  startedStateOf,
  statusOfRow,
  healthOfRow,
  explainIfUnhealthy,
} from "@patina/endpoints";
import type { PublisherDriver } from "./publisher-driver.ts";
import type { AppReader } from "../machines/app-reader.ts";
import { withCheckOutputs } from "../machines/check-outputs.ts";
import { machinesOf } from "../machines/machines.ts";
import type { MachineAvailability } from "../machines/machine-availability.ts";

export interface ExplainParts {
  readonly daemon: Daemon;
  /** The component that publishes the region's apps to the global index. */
  readonly publisher: PublisherDriver;
  readonly appReader: AppReader;
  readonly availability: MachineAvailability;
  readonly endpointRules: EndpointRules;
  /** Whether the worker stays in the lists although their source has no contact with it. */
  readonly isUnheard: (worker: string) => boolean;
}

/** The most machines that are examined. Started machines are read first. */
const EXAMINED_MAX = 10_000;
/** The most machines that each list in the response names. */
const NAMED_MAX = 100;
/** Addresses are truncated to this length, because an invalid address can be arbitrarily long. */
const ADDRESS_CHARS_MAX = 260;

export function explainApp(
  { daemon, publisher, appReader, availability, endpointRules, isUnheard }: ExplainParts,
  app: string,
): GivenAnswer<Api["explainInRegion"]> {
  const { database, nodeId, replica } = daemon;
  const { name: region, generation } = database.cluster;
  const { isPublishing, doubts: rowsReportedWrong } = publisher.counts;
  const whyUnpublishable = publisher.whyUnpublishable(app);

  // Read the app's machine rows, and find the unhealthy machines, which get no traffic.
  const { machines: rows, leftOut, ...details } = machinesOf(database, availability, app, { limit: EXAMINED_MAX });
  const regionalState = withCheckOutputs({ ...details, region, instances: rows }, availability, endpointRules);
  // A machine is "unconfirmed", and counts as unhealthy, if this agent may lack the latest writes of its worker.
  const unconfirmed = demotedRows(regionalState, endpointRules);
  const machinesByRow = new Map(listMachines([regionalState], endpointRules).map((it) => [it.row, it]));
  const workers = new Set([...machinesByRow.values()].flatMap(({ worker }) => worker ?? []));
  const unhealthy = rows.flatMap((row) => {
    if (row["state"] === "destroyed") return [];
    // `explainIfUnhealthy` covers all other reasons.
    const why = unconfirmed.has(row) ? REASON_TEXTS.unconfirmed : explainIfUnhealthy(regionalState, row, endpointRules);
    return why === undefined ? [] : [{ row, why }];
  });

  // Describe the unhealthy machines. `why` is the reason in words, and `cause` is the reason's code, such as `drained`.
  const unhealthyDetails = unhealthy.slice(0, NAMED_MAX).map(({ row, why }) => {
    const cause = unconfirmed.has(row) ? "unconfirmed" : healthOfRow(regionalState, row, endpointRules);
    const worker = machinesByRow.get(row)?.worker;
    const address = row[endpointRules.addressColumn];
    return {
      id: machineIdOf(row, endpointRules),
      why,
      cause,
      worker,
      address: typeof address === "string" ? address.slice(0, ADDRESS_CHARS_MAX) : undefined,
    };
  });

  // The column that holds the app's name is reported only if all tables use the same one.
  const [appColumn, ...otherColumns] = new Set(database.apps.tables().map((table) => database.apps.appColumn(table)));
  // Count the gaps in the transactions that this replica has received from each writer.
  let gaps = 0;
  for (const holding of database.holdings().values()) gaps += holding.gaps.size;
  return {
    region,
    generation,
    node: nodeId,
    // The app in this agent's database.
    class: appReader.classOf(app) ?? null, // `serving` if the app has a started machine.
    machines: rows.length + leftOut,
    ...(database.orders.localApps?.has(app) === true && { local: true }),
    not_passing: unhealthy.length,
    not_passing_machines: unhealthyDetails,
    descriptions: describe(
      regionalState,
      unhealthy.map(({ row }) => row),
      endpointRules,
    ),
    zero_weights: zeroWeightsOf([...machinesByRow.values()]),
    unreachable_workers: [...workers].filter(isUnheard),
    leases: leasesOf([...machinesByRow.values()], availability),
    app_column: otherColumns.length === 0 ? appColumn : undefined,
    started_state: startedStateOf(endpointRules) ?? null,
    high_water: String(appReader.highWater(app)), // The timestamp of the app's latest change.
    // What is published to the global index.
    advertised: publisher.advertised(app) ?? null,
    ...(whyUnpublishable === undefined ? {} : { problem: whyUnpublishable }),
    publishes: isPublishing,
    doubts: rowsReportedWrong, // How many of the region's index rows the routers have reported as wrong.
    // How reliable this agent's replica is.
    synced: !replica.is("behind"),
    peers: daemon.reachable().length,
    gaps,
    quarantined: database.quarantinedCount(),
    quarantine_reasons: database.apps.quarantineReasons(app),
    hlc: String(database.highWater()), // The latest timestamp in the whole database.
  };
}

function describe(
  region: RegionMachines,
  unhealthy: readonly MachineRow[],
  rules: EndpointRules,
): GivenAnswer<Api["explainInRegion"]>["descriptions"] {
  const excluded = new Set(unhealthy);
  const containers = region.instances.filter((row) => !excluded.has(row) && containerOf(row) !== undefined);
  return [...unhealthy.slice(0, NAMED_MAX), ...containers.slice(0, NAMED_MAX)].map((row) => ({
    id: machineIdOf(row, rules),
    ...statusOfRow(region, row, rules),
    container: containerOf(row),
  }));
}

function zeroWeightsOf(machines: readonly ListedMachine[]): string[] | undefined {
  const ids = machines.filter(({ row }) => hasIgnoredZeroWeight(row)).map(({ id }) => id);
  return ids.length === 0 ? undefined : ids.slice(0, NAMED_MAX);
}

/**
 * Lists the leases that cover these machines' workers. Each lease has the `prefix` of the rows that it covers, and the
 * kind of its `holder`. Pods have no worker, so their Kubernetes cluster holds their leases.
 */
function leasesOf(
  machines: readonly ListedMachine[],
  availability: MachineAvailability,
): GivenAnswer<Api["explainInRegion"]>["leases"] {
  return [...new Set(machines.map(({ worker }) => worker ?? NO_WORKER))].flatMap((worker) =>
    availability.leasesOf(worker).map(({ source }) => {
      const holderOnWorker = isSchedulerLease(source) ? "scheduler" : "registrar";
      return {
        prefix: rowPrefix(worker, source),
        holder: worker === NO_WORKER ? "kubernetes" : holderOnWorker,
      } as const;
    }),
  );
}
