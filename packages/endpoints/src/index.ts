/**
 * This package decides which machines get traffic, and how much. It covers the state of each host, registrars' leases,
 * moves between regions, weights, and the regions' shares of the traffic. HTTP, DNS, xDS and the Consul API all use it,
 * so that they agree. It must not read a clock or the database: callers pass in the facts and the time.
 */
export { AbsenceTracker, absenceOf, areAutoRemoved, areAllRemoved, type AbsentHost } from "./absences.js";
export { type Address, formatAddress, isIpv4, isIpv6, parseAddress } from "./address.js";
export {
  type AppHealth,
  CAUSE_TEXTS,
  countByHealth,
  failingWorkersOf,
  HEALTHS,
  isAllFailing,
  NO_MACHINES,
} from "./app-health.js";
export { KubernetesLeases, type Holders, isLeaseOverdue, POD_GRACE_MINUTES } from "./cluster-leases.js";
export { clusterOfSource, NO_WORKER, rowPrefix, prefixesWithoutLiveLease, sourceOfCluster } from "./lease-coverage.js";
export { UnconfirmedWorkerDetector } from "./confirmation.js";
export type { Peer } from "./peer-trouble.js";
export { truncateMachines } from "./truncate.js";
export { type Endpoint, ENDPOINT_COLUMNS, ENDPOINT_FIELDS, endpointOf, type Field, type FieldKinds } from "./fields.js";
export { AppTrouble } from "./app-trouble.js";
export { hasUnconfirmed } from "./demotion.js";
export {
  defaultEndpointRules,
  type EndpointRules,
  firstUnmetColumn,
  machineIdOf,
  readColumn,
} from "./endpoint-rules.js";
export { demotedRows, type ListedMachine, listMachines } from "./judge.js";
export type { MachineRow } from "./labels.js";
export type { Contact, DownWorkers, RegionMachines } from "./region-machines.js";
export { rowOutOfServiceReason, healthOfRow, explainIfUnhealthy, WORKER_COLUMN } from "./row-health.js";
export {
  changeBetween,
  changeText,
  changeTextWithWeights,
  mergeHistories,
  type History,
  type HistoryChange,
  type HistoryCoverage,
  type HistoryEnd,
  type MachineState,
  type PastMachines,
} from "./history.js";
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
export {
  FAILING_TAG,
  hasFailingTag,
  hasIgnoredZeroWeight,
  hasTags,
  isReservedTag,
  metaOf,
  scalarsOf,
  tagsOf,
  WEIGHT_TAG,
  weightOf,
  WEIGHTS,
} from "./labels.js";
export { locateMachines } from "./machine-locations.js";
export {
  currentRegionOf,
  isUnfinishedArrival,
  areAboutSameMachine,
  latestFirst,
  type MoveNote,
  type Moves,
  type RegionNote,
  regionOfCreation,
  withTrustedCopies,
} from "./move-notes.js";
export {
  isFailing,
  type Exclusion,
  type Cause,
  failedCheckOutput,
  canFailOpen,
  type OutOfService,
  REASON_TEXTS,
  type Unconfirmed,
  UNCONFIRMED_TEXTS,
} from "./out.js";
export { RegistrarLeases } from "./registrar-leases.js";
export { type RegistrarReport, type RegistrarState, parseRegistrarReport } from "./registrar-state.js";
export { isAmongLapses, UnwrittenLapses } from "./unwritten-lapses.js";
export {
  couldCoverPods,
  isSchedulerLease,
  LEASE_NAME_CHARS_MAX,
  SCHEDULER_LEASES_MAX,
  WORKER_SOURCES,
} from "./scheduler-leases.js";
export { type AgentSeen, HOST_STATES, type HostState, isAgentReachable } from "./host-states.js";
export { type Roll, ROLL_CALL, RollCall, Rolls } from "./roll-call.js";
export type { Absence, WorkersDown } from "./worker-absence.js";
export { type NodeAbsence, WorkerHealth } from "./worker-health.js";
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
  isInTransfer,
  administrativeExclusion,
  type OrderDetails,
  type OrderKind,
  type Orders,
  removedNodes,
  replacedNodes,
  WHOLE_REGION,
} from "./worker-orders.js";
export { CONSUL_DOMAIN, type ConsulName, readConsulName } from "./consul-names.js";
export { SHARE_TEXTS, type RegionShare, type SteeredRegion, sharesOf } from "./shares.js";
export { OutageRateLimit } from "./outage-rate-limit.js";
export { type Down, type Outage, outageWrites, type OutageObservation } from "./outages.js";
export { mergeTimelines, type Timeline, TIMELINE_KINDS, type TimelineEntry } from "./timeline.js";
