/**
 * This package decides which machines get traffic, and how much. It covers the state of each host, registrars' leases,
 * moves between regions, weights, and the regions' shares of the traffic. HTTP, DNS, xDS and the Consul API all use it,
 * so that they agree. It must not read a clock or the database: callers pass in the facts and the time.
 */
export { absenceOf, AbsenceTracker, type AbsentHost, areAllRemoved, areAutoRemoved } from "./absences.js";
export { type Address, formatAddress, isIpv4, isIpv6, parseAddress } from "./address.js";
export {
  type AppHealth,
  AppTrouble,
  CAUSE_TEXTS,
  countByHealth,
  exampleAmong,
  type ExampleMachine,
  failingWorkersOf,
  HEALTHS,
  isAllFailing,
  NO_MACHINES,
} from "./app-health.js";
export { type Holders, isLeaseOverdue, KubernetesLeases, POD_GRACE_MINUTES } from "./cluster-leases.js";
export { type Peer, UnconfirmedWorkerDetector } from "./confirmation.js";
export { CONSUL_DOMAIN, type ConsulName, readConsulName } from "./consul-names.js";
export {
  type ChangedMachines,
  countEffect,
  DEPLOY_PAUSE_MS,
  effectOnEndpoint,
  isEndpoint,
  lastDisruption,
  NONE_CHANGED,
  startedStateOf,
} from "./endpoint-changes.js";
export { defaultEndpointRules, type EndpointRules, machineIdOf, readColumn } from "./endpoint-rules.js";
export { type Endpoint, ENDPOINT_COLUMNS, ENDPOINT_FIELDS, endpointOf, type Field, type FieldKinds } from "./fields.js";
export {
  changeBetween,
  changeText,
  changeTextWithWeights,
  describeChange,
  describedStateOf,
  isStatusChange,
  statusInHistory,
  type History,
  type HistoryChange,
  type HistoryCoverage,
  type HistoryEnd,
  type MachineState,
  mergeHistories,
  type PastMachines,
} from "./history.js";
export { type AgentSeen, HOST_STATES, type HostState, isAgentReachable } from "./host-states.js";
export { hasUnconfirmed } from "./demotion.js";
export { type AskHost, HOST_PROBES, HostProbes, type ProbeResult } from "./host-probes.js";
export { demotedRows, type ListedMachine, listMachines } from "./judge.js";
export {
  FAILING_TAG,
  hasFailingTag,
  hasIgnoredZeroWeight,
  hasTags,
  isReservedTag,
  type MachineRow,
  metaOf,
  scalarsOf,
  tagsOf,
  WEIGHT_TAG,
  weightOf,
  WEIGHTS,
} from "./labels.js";
export {
  clusterOfSource,
  couldCoverPods,
  isSchedulerLease,
  LEASE_NAME_CHARS_MAX,
  NO_WORKER,
  parseRegistrarReport,
  prefixesWithoutLiveLease,
  type RegistrarReport,
  type RegistrarState,
  rowPrefix,
  SCHEDULER_LEASES_MAX,
  sourceOfCluster,
  WORKER_SOURCES,
} from "./leases.js";
export { CALLER_UNKNOWN, LOCAL_PATTERN, LOCAL_PATTERNS_MAX, LocalApps } from "./local-apps.js";
export { locateMachines } from "./machine-locations.js";
export {
  type ContainerLabel,
  containerOf,
  describingMeta,
  type MachineStatus,
  type Status,
  STATUSES,
  statusText,
  writtenStatusOf,
} from "./machine-status.js";
export {
  areAboutSameMachine,
  currentRegionOf,
  isUnfinishedArrival,
  latestFirst,
  type MoveNote,
  type Moves,
  type RegionNote,
  regionOfCreation,
  withTrustedCopies,
} from "./move-notes.js";
export {
  canFailOpen,
  type Cause,
  type Exclusion,
  isFailing,
  type OutOfService,
  REASON_TEXTS,
  type Unconfirmed,
  UNCONFIRMED_TEXTS,
} from "./out.js";
export { type Down, type Outage, type OutageObservation, OutageRateLimit, outageWrites } from "./outages.js";
export type { Contact, DownWorkers, RegionMachines } from "./region-machines.js";
export { isAmongLapses, RegistrarLeases, UnwrittenLapses } from "./registrar-leases.js";
export { type Roll, ROLL_CALL, RollCall, Rolls } from "./router-rolls.js";
export {
  assessRow,
  explainIfUnhealthy,
  healthOfRow,
  rowOutOfServiceReason,
  statusOfRow,
  WORKER_COLUMN,
} from "./row-health.js";
export { type RegionShare, SHARE_TEXTS, sharesOf, type SteeredRegion } from "./shares.js";
export { isLastingFailure, type SourceRead, SourceReads } from "./source-reads.js";
export { mergeTimelines, type Timeline, TIMELINE_KINDS, type TimelineEntry } from "./timeline.js";
export { truncateMachines } from "./truncate.js";
export { type Absence, type NodeAbsence, WorkerHealth, type WorkersDown } from "./worker-health.js";
export {
  claimantsOfRow,
  holderAt,
  hostOfRow,
  hostsOf,
  type NamedHost,
  previousHolder,
  withTakeover,
} from "./worker-hosts.js";
export {
  type AbsenceRecord,
  administrativeExclusion,
  isInTransfer,
  type OrderDetails,
  type OrderKind,
  type Orders,
  removedNodes,
  replacedNodes,
  WHOLE_REGION,
} from "./worker-orders.js";
