/**
 * Defines the findings (health warnings) about leases. A registrar, or a user's scheduler, renews a lease to show that
 * it is still maintaining the machine rows whose ids begin with the lease's prefix. A lease's name is its `source`. It
 * is "silent" while it is not being renewed, and "lapsed" once it has expired, which makes its machines unhealthy.
 *
 * Kubernetes leases are stored under `NO_WORKER`, and their `boot` field names the worker whose agent holds them.
 * Each function below returns a finding's text, or undefined if all is well.
 */
import {
  isSchedulerLease,
  isSilent,
  NO_WORKER,
  POD_GRACE_MINUTES,
  type RegistrarState,
  reportIn,
  rowPrefix,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import type { LifeCycle } from "./life-cycle.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import { withMachines } from "./worker-rows.js";
import type { Workers } from "../machines/workers.js";
import { joinNames } from "./finding-names.js";

/** The most problems of a registrar that a finding quotes. The registrar's log has all of them. */
const PROBLEMS_NAMED_MAX = 2;

export function watchLeases(
  daemon: HostAgent,
  workers: Workers,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  daemon.watchFinding(
    "silent-registrar",
    () => silentRegistrars(daemon, availability) ?? silentClusters(daemon, workers, lifeCycle),
  );
  daemon.watchFinding("expired-lease", () => expiredLeases(daemon, availability));
  daemon.watchFinding("registrar-problems", () => registrarProblems(daemon));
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

/**
 * Describes the Kubernetes clusters whose registrar has stopped renewing its lease. Exactly one agent reports each
 * cluster: the lease's holder, or the coordinator once the lease has expired or the holder is unreachable. All releases
 * in a region must agree on this rule.
 */
function silentClusters({ database }: HostAgent, workers: Workers, lifeCycle: LifeCycle): string | undefined {
  const leases = database.registrars.of(NO_WORKER);
  const isReportedHere = ({ isLapsed, boot: holder }: RegistrarState): boolean => {
    if (isLapsed || workers.reachableNodesOf(holder).length === 0) return lifeCycle.isCoordinator;
    return holder === database.owners.self.worker;
  };
  const renewedPrefixes = leases.flatMap((it) => (isSilent(it) ? [] : rowPrefix(NO_WORKER, it.source)));
  // A lease that is not being renewed matters only if it covers rows that no renewed lease covers.
  const hasUncoveredRows = ({ source }: RegistrarState): boolean =>
    withMachines(database, [NO_WORKER], rowPrefix(NO_WORKER, source), renewedPrefixes).length > 0;
  const silent = leases.filter((it) => isSilent(it) && isReportedHere(it)).filter(hasUncoveredRows);
  const [first] = silent;
  if (first === undefined) return undefined;

  const expired = silent.filter((it) => it.isLapsed);
  const inGracePeriod = silent.filter((it) => !it.isLapsed);
  const phrases: string[] = [];
  if (expired.length > 0) phrases.push(clustersPhrase(expired, "count as unhealthy"));
  if (inGracePeriod.length > 0)
    phrases.push(clustersPhrase(inGracePeriod, `stay as last known for up to ${POD_GRACE_MINUTES} minutes`));
  // A source is `k8s:CLUSTER[:NAMESPACE]`.
  const [, cluster = "", namespace] = first.source.split(":");
  const namespaceFlag = namespace === undefined ? "" : ` --namespace ${namespace}`;
  const leave = `patina register --kubernetes ${cluster}${namespaceFlag} --leave`;
  return `no registrar is sending heartbeats for the pods of ${phrases.join(", or of ")}. Check that the registrar is running and can reach Kubernetes, or delete its rows with \`${leave}\``;
}

/** For example, the source `k8s:prod:web` becomes "the Kubernetes cluster prod in the namespace web". */
function clustersPhrase(leases: readonly RegistrarState[], consequence: string): string {
  const clusters = leases.map(({ source }) => source.split(":").slice(1).join(" in the namespace "));
  return `the Kubernetes cluster ${joinNames(clusters, ", ")}, so they ${consequence}`;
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

function registrarProblems({ database }: HostAgent): string | undefined {
  const { worker } = database.owners.self;
  const leasesHeldHere = [
    ...database.registrars.of(worker),
    ...database.registrars.of(NO_WORKER).filter(({ boot: holder }) => holder === worker),
  ];
  const problems = leasesHeldHere.flatMap((it) => (isSilent(it) ? [] : reportIn(it.report).problems));
  if (problems.length === 0) return undefined;
  return `its registrar reports: ${joinNames([...new Set(problems)], "; ", PROBLEMS_NAMED_MAX)}`;
}
