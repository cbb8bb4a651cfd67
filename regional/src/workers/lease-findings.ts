/**
 * Defines the findings about the leases of hosts' registrars, of Kubernetes registrars, and of users' schedulers. Each
 * `describe…` function returns undefined if all is well.
 */
import {
  clusterOfSource,
  isLastingFailure,
  isSchedulerLease,
  isLeaseOverdue,
  NO_WORKER,
  POD_GRACE_MINUTES,
  type RegistrarState,
  parseRegistrarReport,
  rowPrefix,
  type SourceRead,
  type SourceReads,
  WORKER_SOURCES,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.ts";
import type { LifeCycle } from "./life-cycle.ts";
import type { MachineAvailability } from "../machines/machine-availability.ts";
import { workersHavingMachines } from "./worker-rows.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import { joinNames } from "./finding-names.ts";

/** The most problems of a registrar that a finding quotes. The registrar's log has all of them. */
const PROBLEMS_NAMED_MAX = 2;

export function watchLeaseFindings(
  daemon: HostAgent,
  workers: WorkerLiveness,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
  sourceReads: SourceReads,
): void {
  const silence = (): Silence | undefined =>
    describeHostLeases(daemon, availability, sourceReads) ??
    describeKubernetesLeases(daemon, workers, lifeCycle, sourceReads);
  daemon.watchFinding("silent-registrar", () => silence()?.text);
  daemon.watchFinding("expired-lease", () => describeSchedulerLeases(daemon, availability));
  daemon.watchFinding("registrar-problems", () => {
    const lasting = sourceReads.list().filter(({ failure }) => failure !== undefined && isLastingFailure(failure));
    // One fault gives one finding, and the expiry of a lease is the more severe.
    const explained = lasting.length === 0 ? [] : (silence()?.sources ?? []);
    const unexplained = lasting.filter(({ source }) => !explained.includes(source));
    return describeRegistrarProblems(daemon, unexplained);
  });
}

/** The text of the finding `silent-registrar`, and the leases that it is about. */
interface Silence {
  readonly text: string;
  readonly sources: readonly string[];
}

function describeHostLeases(
  { database }: HostAgent,
  availability: MachineAvailability,
  sourceReads: SourceReads,
): Silence | undefined {
  const sources = expiredLeasesWithRows(database, availability, (source) => !isSchedulerLease(source));
  if (sources.length === 0) return undefined;
  const remedy = database.refusesWrites
    ? "A registrar cannot write its changes until the disk is writable"
    : "Start the registrar on that host, or delete its rows by running `patina register --leave` there";
  const advice = adviceOnSilence(sources, sourceReads, remedy);
  const text = `no registrar is sending heartbeats for this worker's ${sources.join(" and ")} machines, so they count as unhealthy. ${advice}`;
  return { text, sources };
}

/** Gives the errors of the registrars that are running but cannot read their source, and `remedy` for the others. */
function adviceOnSilence(sources: readonly string[], sourceReads: SourceReads, remedy: string): string {
  const failed = sourceReads.list().filter(({ source, failure }) => failure !== undefined && sources.includes(source));
  const sentences = failed.length === 0 ? [] : [`The ${sourceErrorsText(failed)}`];
  return [...sentences, ...(failed.length < sources.length ? [remedy] : [])].join(". ");
}

/** Continues a sentence that begins with "The" or "its". */
function sourceErrorsText(failed: readonly SourceRead[]): string {
  const errors = failed.map(({ source, failure }) => {
    const owner = clusterOfSource(source) === undefined ? "" : ` for the Kubernetes cluster ${clusterLabel(source)}`;
    return `registrar${owner} ${failure?.error}`;
  });
  return joinNames(errors, ". The ", WORKER_SOURCES.length);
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
  sourceReads: SourceReads,
): Silence | undefined {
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
  const remedy = `Check that the registrar is running and can reach Kubernetes, or delete its rows with \`${leave}\``;
  const sources = overdue.map(({ source }) => source);
  const advice = adviceOnSilence(sources, sourceReads, remedy);
  return { text: `no registrar is sending heartbeats for the pods of ${phrases.join(", or of ")}. ${advice}`, sources };
}

/** The source `k8s:prod:web` becomes "prod in the namespace web". */
function clusterLabel(source: string): string {
  return source.split(":").slice(1).join(" in the namespace ");
}

function clustersPhrase(leases: readonly RegistrarState[], consequence: string): string {
  const clusters = leases.map(({ source }) => clusterLabel(source));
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
function describeRegistrarProblems({ database }: HostAgent, unreadable: readonly SourceRead[]): string | undefined {
  const { worker } = database.owners.self;
  const leasesHeldHere = [
    ...database.registrars.of(worker),
    ...database.registrars.of(NO_WORKER).filter(({ boot: holder }) => holder === worker),
  ];
  const problems = leasesHeldHere.flatMap((it) => (isLeaseOverdue(it) ? [] : parseRegistrarReport(it.report).problems));
  const reported = joinNames([...new Set(problems)], "; ", PROBLEMS_NAMED_MAX);
  if (unreadable.length === 0) return problems.length === 0 ? undefined : `its registrar reports: ${reported}`;
  return `its ${sourceErrorsText(unreadable)}${problems.length === 0 ? "" : `. It also reports: ${reported}`}`;
}
