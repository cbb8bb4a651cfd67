/**
 * Defines the findings (health warnings) about workers, registrars and leases, which appear in `patina status`, the
 * dashboard and alerts. The daemon calls each function passed to `watchFinding` every second. The function returns the
 * finding's text, or undefined if all is well. Each agent reports on its own worker, and the region's coordinator also
 * reports on workers that are gone.
 */
import {
  absenceOf,
  isSchedulerLease,
  isSilent,
  NO_WORKER,
  POD_GRACE_MINUTES,
  type RegistrarState,
  reportIn,
  rowPrefix,
  UNCONFIRMED_TEXTS,
  WHOLE_REGION,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import { MEMBERS_TABLE_NAME } from "@patina/database";
import type { HostAgent } from "../machines/host-agent.js";
import { watchDrains } from "./drain-finding.js";
import type { LifeCycle } from "./life-cycle.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import { withMachines } from "./worker-rows.js";
import type { Workers } from "../machines/workers.js";
import { type OwnName, RENAME, REPLACED } from "./own-name.js";
import type { OwnReturn } from "./own-return.js";

/**
 * The region evicts a dead member automatically after a day. An eviction sooner than this must have come from an
 * operator.
 */
const AUTO_EVICTION_MIN_MS = 23 * 3_600_000;
const NAMED_MAX = 5;
/** The most problems of a registrar that a finding quotes. The registrar's log has all of them. */
const PROBLEMS_NAMED_MAX = 2;
/** Within this time, a host that drained itself for a shutdown should have stopped, or have rebooted and resumed. */
const SHUTDOWN_MS_MAX = 180_000;
/** Within this time, a script that re-images a drained host should have resumed it. */
const INHERITED_MS_MAX = 3_600_000;
/** The delay before `unconfirmed-worker` is reported. A returning worker normally catches up sooner. */
const UNCONFIRMED_AFTER_SECONDS = 3;
/** How long to cache which workers have machines. The query scans the whole table if the worker column has no index. */
const READ_EVERY_MS = 30_000;

export function watchWorkers(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { database, nodeId } = daemon;
  const { worker: self } = database.owners.self;
  const startedMs = daemon.now().wallMs;
  const resume = `patina workers resume ${shellWord(self)}`;
  const region = database.cluster.name;
  const renamed = new WorkersWithMachines(daemon, availability);
  const abandoned = new WorkersWithMachines(daemon, availability);
  daemon.watchFinding(
    "silent-registrar",
    () => silentRegistrars(daemon, availability) ?? silentClusters(daemon, workers, lifeCycle),
  );
  daemon.watchFinding("expired-lease", () => expiredLeases(daemon, availability));
  daemon.watchFinding("registrar-problems", () => {
    // Kubernetes leases belong to no worker. Their `boot` field names the worker whose agent holds them.
    const leasesHeldHere = [
      ...database.registrars.of(self),
      ...database.registrars.of(NO_WORKER).filter(({ boot }) => boot === self),
    ];
    const problems = leasesHeldHere.flatMap((it) => (isSilent(it) ? [] : reportIn(it.report).problems));
    return problems.length === 0
      ? undefined
      : `its registrar reports: ${joinNames([...new Set(problems)], "; ", PROBLEMS_NAMED_MAX)}`;
  });
  daemon.watchFinding("removed-worker", () => {
    if (workers.isReplaced) return `${REPLACED}. ${RENAME}`;
    return availability.requestedExclusionOf(self) === "removed"
      ? `this worker was removed, so its machines get no traffic. Stop the host, or bring it back with \`${resume}\``
      : undefined;
  });
  daemon.watchFinding("renamed-worker", () => {
    const former = (): string[] =>
      database.workers.formerNames().flatMap(({ node, worker }) => (node === nodeId ? worker : []));
    const [name] = renamed.among(() => former().filter((worker) => workers.down.has(worker)));
    return name === undefined
      ? undefined
      : `machines still have this worker's former name, and get no traffic. Register them again, then run \`patina workers remove ${shellWord(name)} --region ${region}\``;
  });
  daemon.watchFinding("abandoned-rows", () => {
    if (!lifeCycle.isCoordinator) return undefined;
    // Rows that the automatic removal is still going to delete need no operator.
    const awaitsDrop = (worker: string): boolean =>
      database.orders.of(WHOLE_REGION)["auto-remove"] !== undefined &&
      availability.isAutoRemoved(worker) &&
      workers.nodesOf(worker).some((node) => absenceOf(database.orders.of(worker), node)?.droppedIn === undefined);
    const isGone = (worker: string): boolean =>
      !awaitsDrop(worker) && ["evicted", "removed"].includes(availability.exclusionOf(worker) ?? "");
    const names = abandoned.among(() => [...workers.down.keys()].filter(isGone));
    return names.length === 0
      ? undefined
      : `workers that are gone still have rows, which get no traffic: ${joinNames(names, ", ")}. Preview their deletion with \`${removalOf(names, region)}\``;
  });
  watchHidden(daemon, workers, availability, lifeCycle);
  watchUnconfirmed(daemon, availability);
  daemon.watchFinding("unfinished-shutdown", () => {
    // Without a shutdown, this is Infinity, and nothing is reported.
    const sinceMs = Math.max(startedMs, database.orders.of(self).shutdown?.atMs ?? Infinity);
    return daemon.now().wallMs - sinceMs < SHUTDOWN_MS_MAX
      ? undefined
      : `this worker drained itself for a shutdown, but is still running. End the drain with \`${resume}\``;
  });
  watchDrains(daemon, availability, lifeCycle);
}

/** Registers the findings about other hosts that have or had this agent's worker name, and about its own rows. */
export function watchOwnHost(
  daemon: HostAgent,
  availability: MachineAvailability,
  ownName: OwnName,
  ownReturn: OwnReturn,
): void {
  const { worker } = daemon.database.owners.self;
  const name = shellWord(worker);
  daemon.watchFinding("duplicate-worker", () => {
    const { nameConflict, runningDuplicates: others } = ownName;
    // `removed-worker` already reports a host that has been replaced.
    if (nameConflict !== undefined)
      return nameConflict.message === REPLACED ? undefined : `${nameConflict.message}. ${nameConflict.hint}`;
    return others.length === 0
      ? undefined
      : `node ${joinNames(others, " and ")} also runs with the name ${name}. Stop one host, or give its worker another name`;
  });
  daemon.watchFinding("waiting-machines", () => {
    const ids = availability.formerHosts.waiting(worker).flatMap(({ id, isAutoRemoved }) => (isAutoRemoved ? [] : id));
    return ids.length === 0 || ownName.nameConflict !== undefined
      ? undefined
      : `machines of a former host with this worker's name get no traffic: ${joinNames(ids, ", ")}. If they run here, write them again, or run \`patina workers resume ${name} --adopt\`. Otherwise, delete them with \`patina workers remove ${name} --former\``;
  });
  daemon.watchFinding("inherited-drain", () => {
    // The `tenure` record says when this host got its worker name.
    const { drain, [`tenure/${daemon.nodeId}` as const]: tenure } = daemon.database.orders.of(worker);
    const isInherited = drain !== undefined && tenure !== undefined && drain.atMs < tenure.atMs;
    return isInherited && daemon.now().wallMs - tenure.atMs > INHERITED_MS_MAX
      ? `the name ${name} was drained before this host got it, so its machines get no traffic. End the drain with \`patina workers resume ${name}\`, or drain the worker again to confirm it`
      : undefined;
  });
  daemon.watchFinding(
    "dropped-rows",
    () =>
      ownReturn.failure &&
      `the region has dropped rows of this worker in its absence, and they cannot be written again yet: ${ownReturn.failure}`,
  );
}

/**
 * Registers `hidden-machines`. `status` reports a dead worker only until the region evicts it, although the host may
 * merely be behind a network partition. This finding takes over at the moment of the eviction, so that the problem
 * never disappears from `status`.
 */
function watchHidden(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { members } = daemon.database;
  const hidden = new WorkersWithMachines(daemon, availability);
  // The worker was neither removed nor drained, and its nodes were evicted after one had been dead for about a day.
  const wasAutoEvicted = (worker: string): boolean =>
    availability.exclusionOf(worker) !== "removed" &&
    availability.requestedExclusionOf(worker) === undefined &&
    workers.nodesOf(worker).every((node) => members.isNodeEvicted(node)) &&
    workers.nodesOf(worker).some((node) => (members.deadBeforeEvictionMs(node) ?? 0) > AUTO_EVICTION_MIN_MS);
  daemon.watchFinding("hidden-machines", () => {
    const names = lifeCycle.isCoordinator ? hidden.among(() => [...workers.down.keys()].filter(wasAutoEvicted)) : [];
    return names.length === 0
      ? undefined
      : `these workers have not answered for a day, and their machines get no traffic: ${joinNames(names, ", ")}. Check their network. If the hosts are permanently gone, preview their removal with \`${removalOf(names, daemon.database.cluster.name)}\``;
  });
  daemon.onEvent((event) => {
    if (event.kind !== "changed" || !event.rows.some(({ table }) => table === MEMBERS_TABLE_NAME)) return;
    hidden.forget();
    daemon.checkFindingNow("hidden-machines");
  });
}

/**
 * Registers `unconfirmed-worker`. Every agent that avoids a worker uses the same text, so `status` prints one line for
 * all of them.
 */
function watchUnconfirmed(daemon: HostAgent, availability: MachineAvailability): void {
  const demoted = new WorkersWithMachines(daemon, availability);
  const text = (): string | undefined => {
    const names = availability.unconfirmed.size === 0 ? [] : demoted.among(() => [...availability.unconfirmed.keys()]);
    const causes = [...availability.unconfirmed].flatMap(([worker, cause]) =>
      names.includes(worker) ? `${worker} (${UNCONFIRMED_TEXTS[cause]})` : [],
    );
    return causes.length === 0
      ? undefined
      : `traffic avoids ${joinNames(causes.sort(), ", ")} wherever an app has enough other machines in this region`;
  };
  daemon.watchFinding("unconfirmed-worker", text, UNCONFIRMED_AFTER_SECONDS);
}

/** The names of this worker's expired leases of one kind that still cover rows. */
function lapsedWithRows(
  database: HostAgent["database"],
  availability: MachineAvailability,
  isOfKind: (source: string) => boolean,
): string[] {
  const { worker } = database.owners.self;
  return availability
    .registrarsOf(worker)
    .flatMap(({ source, isLapsed }) => (isLapsed && isOfKind(source) ? source : []))
    .filter((source) => withMachines(database, [worker], rowPrefix(worker, source)).length > 0);
}

function expiredLeases({ database }: HostAgent, availability: MachineAvailability): string | undefined {
  const { worker } = database.owners.self;
  const names = lapsedWithRows(database, availability, isSchedulerLease);
  const [first] = names;
  if (first === undefined) return undefined;
  const subject = names.length === 1 ? `the lease ${first} has` : `the leases ${joinNames(names, ", ")} have`;
  const prefixes = joinNames(
    names.map((name) => rowPrefix(worker, name)),
    " or ",
  );
  // `--` keeps a lease name that begins with a hyphen from being read as a flag.
  const release = `patina workers release --region ${database.cluster.name} ${first.startsWith("-") ? "-- " : ""}${shellWord(worker)} ${first}`;
  const remedy = database.refusesWrites
    ? "Make sure that your scheduler runs, and that the disk is writable again"
    : `Start your scheduler. If it is permanently gone, delete those rows, and then run \`${release}\``;
  return `${subject} expired, so the machines whose ids begin with ${prefixes} count as unhealthy. ${remedy}`;
}

function silentRegistrars({ database }: HostAgent, availability: MachineAvailability): string | undefined {
  const silent = lapsedWithRows(database, availability, (source) => !isSchedulerLease(source));
  if (silent.length === 0) return undefined;
  const sources = silent.join(" and ");
  const remedy = database.refusesWrites
    ? "A registrar cannot write its changes until the disk is writable"
    : "Start the registrar on that host, or delete its rows by running `patina register --leave` there";
  return `no registrar is sending heartbeats for this worker's ${sources} machines, so they count as unhealthy. ${remedy}`;
}

/**
 * Describes the Kubernetes clusters whose registrar has stopped renewing its lease. Exactly one agent reports each
 * cluster: the lease's holder, or the coordinator once the lease has expired or the holder is unreachable. All releases
 * in a region must agree on this rule.
 */
function silentClusters({ database }: HostAgent, workers: Workers, lifeCycle: LifeCycle): string | undefined {
  const leases = database.registrars.of(NO_WORKER);
  const isReportedHere = ({ isLapsed, boot: holder }: RegistrarState): boolean =>
    !isLapsed && workers.reachableNodesOf(holder).length > 0
      ? holder === database.owners.self.worker
      : lifeCycle.isCoordinator;
  const renewedPrefixes = leases.flatMap((it) => (isSilent(it) ? [] : rowPrefix(NO_WORKER, it.source)));
  // A lease that is not being renewed matters only if it covers rows that no renewed lease covers.
  const silent = leases
    .filter((it) => isSilent(it) && isReportedHere(it))
    .filter(
      ({ source }) => withMachines(database, [NO_WORKER], rowPrefix(NO_WORKER, source), renewedPrefixes).length > 0,
    );
  if (silent.length === 0) return undefined;
  // One phrase for the expired leases, and one for those in their grace period. A source is `k8s:CLUSTER[:NAMESPACE]`.
  const fates = [true, false].flatMap((isLapsed) => {
    const sources = silent.flatMap((it) => (it.isLapsed === isLapsed ? it.source : []));
    const clusters = sources.map((source) => source.split(":").slice(1).join(" in the namespace "));
    const fate = isLapsed ? "count as unhealthy" : `stay as last known for up to ${POD_GRACE_MINUTES} minutes`;
    return clusters.length === 0 ? [] : `the Kubernetes cluster ${joinNames(clusters, ", ")}, so they ${fate}`;
  });
  const [, cluster = "", namespace] = silent[0]?.source.split(":") ?? [];
  const leave = `patina register --kubernetes ${cluster}${namespace === undefined ? "" : ` --namespace ${namespace}`} --leave`;
  return `no registrar is sending heartbeats for the pods of ${fates.join(", or of ")}. Check that the registrar is running and can reach Kubernetes, or delete its rows with \`${leave}\``;
}

function removalOf(workers: readonly string[], region: string): string {
  return `patina workers remove ${workers.slice(0, NAMED_MAX).map(shellWord).join(" ")} --region ${region} --dry-run`;
}

/** Joins the first `max` names, and says how many more there are. */
export function joinNames(names: readonly string[], separator: string, max = NAMED_MAX): string {
  const more = names.length - max;
  return names.slice(0, max).join(separator) + (more > 0 ? `, and ${more} more` : "");
}

/**
 * Caches which of some workers have machines. The cache expires when workers or their administrative state change, or
 * after `READ_EVERY_MS`.
 */
class WorkersWithMachines {
  readonly #daemon: HostAgent;
  #last: { readonly atMs: number; readonly found: readonly string[] } | undefined;

  constructor(daemon: HostAgent, availability: MachineAvailability) {
    this.#daemon = daemon;
    availability.onChanged(() => this.forget());
  }

  forget(): void {
    this.#last = undefined;
  }

  among(workers: () => readonly string[]): readonly string[] {
    const nowMs = this.#daemon.now().monotonicMs;
    if (this.#last === undefined || nowMs - this.#last.atMs >= READ_EVERY_MS)
      this.#last = { atMs: nowMs, found: withMachines(this.#daemon.database, workers()) };
    return this.#last.found;
  }
}
