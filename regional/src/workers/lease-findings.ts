/**
 * Defines the findings about the leases of hosts' registrars, of Kubernetes registrars, and of users' schedulers. Each
 * `describe…` function returns a finding's text, or undefined if all is well.
 */
import {
  isSchedulerLease,
  isLeaseOverdue,
  NO_WORKER,
  POD_GRACE_MINUTES,
  type RegistrarState,
  parseRegistrarReport,
  rowPrefix,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import type { LifeCycle } from "./life-cycle.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import { workersHavingMachines } from "./worker-rows.js";
import type { WorkerLiveness } from "../machines/worker-liveness.js";
import { joinNames } from "./finding-names.js";

/** The most problems of a registrar that a finding quotes. The registrar's log has all of them. */
const PROBLEMS_NAMED_MAX = 2;

export function watchLeaseFindings(
  daemon: HostAgent,
  workers: WorkerLiveness,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  daemon.watchFinding(
    "silent-registrar",
    () => describeHostLeases(daemon, availability) ?? describeKubernetesLeases(daemon, workers, lifeCycle),
  );
  daemon.watchFinding("expired-lease", () => describeSchedulerLeases(daemon, availability));
  daemon.watchFinding("registrar-problems", () => describeRegistrarProblems(daemon));
}

function describeHostLeases({ database }: HostAgent, availability: MachineAvailability): string | undefined {
  const expired = expiredLeasesWithRows(database, availability, (source) => !isSchedulerLease(source));
  if (expired.length === 0) return undefined;
  const sources = expired.join(" and ");
  const remedy = database.refusesWrites
    ? "A registrar cannot write its changes until the disk is writable"
    : "Start the registrar on that host, or delete its rows by running `patina register --leave` there";
  return `no registrar is sending heartbeats for this worker's ${sources} machines, so they count as unhealthy. ${remedy}`;
}

/** Returns the names of this worker's leases of one kind that have expired, and still cover rows. */
function expiredLeasesWithRows(
  database: HostAgent["database"],
  availability: MachineAvailability,
  isOfKind: (source: string) => boolean,
): string[] {
  const { worker } = database.owners.self;
  return availability
    .leasesOf(worker)
    .flatMap(({ source, isLapsed }) => (isLapsed && isOfKind(source) ? source : []))
    .filter((source) => workersHavingMachines(database, [worker], rowPrefix(worker, source)).length > 0);
}

/** Describes the Kubernetes clusters whose registrar has stopped renewing its lease. */
function describeKubernetesLeases(
  { database }: HostAgent,
  workers: WorkerLiveness,
  lifeCycle: LifeCycle,
): string | undefined {
  // Kubernetes leases are stored under `NO_WORKER`, and their `boot` field names the worker whose agent holds them.
  const leases = database.registrars.of(NO_WORKER);
  // Exactly one agent reports each lease. That is normally the holder, but the region's coordinator takes over if the
  // lease has expired or the holder is unreachable. All releases in a region must agree on this rule.
  const isReportedHere = ({ isLapsed, boot: holder }: RegistrarState): boolean => {
    if (isLapsed || workers.reachableNodesOf(holder).length === 0) return lifeCycle.isCoordinator;
    return holder === database.owners.self.worker;
  };
  const renewedPrefixes = leases.flatMap((it) => (isLeaseOverdue(it) ? [] : rowPrefix(NO_WORKER, it.source)));
  // Leases can overlap, as with `k8s/prod/` for a cluster and `k8s/prod/web/` for one namespace. An overdue lease
  // matters only if it has a row that no renewed lease covers.
  const hasUncoveredRows = ({ source }: RegistrarState): boolean =>
    workersHavingMachines(database, [NO_WORKER], rowPrefix(NO_WORKER, source), renewedPrefixes).length > 0;
  const overdue = leases.filter((it) => isLeaseOverdue(it) && isReportedHere(it)).filter(hasUncoveredRows);
  const [first] = overdue;
  if (first === undefined) return undefined;

  const expired = overdue.filter((it) => it.isLapsed);
  const inGracePeriod = overdue.filter((it) => !it.isLapsed);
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

/** Names the leases' clusters. The source `k8s:prod:web` becomes "the Kubernetes cluster prod in the namespace web". */
function clustersPhrase(leases: readonly RegistrarState[], consequence: string): string {
  const clusters = leases.map(({ source }) => source.split(":").slice(1).join(" in the namespace "));
  return `the Kubernetes cluster ${joinNames(clusters, ", ")}, so they ${consequence}`;
}

function describeSchedulerLeases({ database }: HostAgent, availability: MachineAvailability): string | undefined {
  const { worker } = database.owners.self;
  const names = expiredLeasesWithRows(database, availability, isSchedulerLease);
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

/** Describes the problems that running registrars have reported to this agent. */
function describeRegistrarProblems({ database }: HostAgent): string | undefined {
  const { worker } = database.owners.self;
  const leasesHeldHere = [
    ...database.registrars.of(worker),
    ...database.registrars.of(NO_WORKER).filter(({ boot: holder }) => holder === worker),
  ];
  const problems = leasesHeldHere.flatMap((it) => (isLeaseOverdue(it) ? [] : parseRegistrarReport(it.report).problems));
  if (problems.length === 0) return undefined;
  return `its registrar reports: ${joinNames([...new Set(problems)], "; ", PROBLEMS_NAMED_MAX)}`;
}
