/**
 * This package decides which machines get traffic, and how much. It covers the state of each host, registrars' leases,
 * moves between regions, weights, and the regions' shares of the traffic. HTTP, DNS, xDS and the Consul API all use it,
 * so that they agree. It must not read a clock or the database: callers pass in the facts and the time.
 */
export { absenceOf, AbsenceTracker, type AbsentHost, areAllRemoved, areAutoRemoved } from "./absences.ts";
export { type Address, formatAddress, isIpv4, isIpv6, isNetwork, parseAddress } from "./address.ts";
export { type AddressUse, findAddressUse, newOwnerOfAddress, NO_DEAD_WORKERS } from "./address-use.ts";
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
  isOnlyStarting,
  NO_MACHINES,
} from "./app-health.ts";
export { type Holders, isLeaseOverdue, KubernetesLeases, POD_GRACE_MINUTES } from "./cluster-leases.ts";
export { type Peer, UnconfirmedWorkerDetector } from "./confirmation.ts";
export { CONSUL_DOMAIN, type ConsulName, readConsulName } from "./consul-names.ts";
export {
  type ChangedMachines,
  countEffect,
  DEPLOY_PAUSE_MS,
  effectOnEndpoint,
  isEndpoint,
  lastDisruption,
  NONE_CHANGED,
  startedStateOf,
} from "./endpoint-changes.ts";
export {
  addressOf,
  defaultEndpointRules,
  type EndpointRules,
  isStartedRow,
  machineIdOf,
  readColumn,
} from "./endpoint-rules.ts";
export { type Endpoint, ENDPOINT_COLUMNS, ENDPOINT_FIELDS, endpointOf, type Field, type FieldKinds } from "./fields.ts";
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
} from "./history.ts";
export { type AgentSeen, HOST_STATES, type HostState, isAgentReachable } from "./host-states.ts";
export {
  failuresWithOutputs,
  gistOfOutput,
  withOutputsSetApart,
  withoutOutput,
  withoutOutputs,
} from "./check-outputs.ts";
export { appsMissedBy, COMPOSE_SERVICE_KEY, type MissedApp } from "./compose-services.ts";
export { hasUnconfirmed } from "./demotion.ts";
export { type AskHost, HOST_PROBES, HostProbes, type ProbeResult } from "./host-probes.ts";
export { demotedRows, type ListedMachine, listMachines } from "./judge.ts";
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
} from "./labels.ts";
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
} from "./leases.ts";
export { CALLER_UNKNOWN, LOCAL_PATTERN, LOCAL_PATTERNS_MAX, LocalApps } from "./local-apps.ts";
export { awaitsRuleOf, isFirstContact, isInheritable } from "./local-apps-transfer.ts";
export { locateMachines } from "./machine-locations.ts";
export {
  type ContainerLabel,
  containerOf,
  describingMeta,
  type MachineStatus,
  type Status,
  STATUSES,
  statusText,
  writtenStatusOf,
} from "./machine-status.ts";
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
} from "./move-notes.ts";
export {
  canFailOpen,
  type Cause,
  type Exclusion,
  isFailing,
  type OutOfService,
  REASON_TEXTS,
  type Unconfirmed,
  UNCONFIRMED_TEXTS,
} from "./out.ts";
export { type Down, type Outage, type OutageObservation, OutageRateLimit, outageWrites } from "./outages.ts";
export type { Contact, DownWorkers, RegionMachines } from "./region-machines.ts";
export { isAmongLapses, RegistrarLeases, UnwrittenLapses } from "./registrar-leases.ts";
export { type Roll, ROLL_CALL, RollCall, Rolls } from "./router-rolls.ts";
export {
  assessRow,
  explainIfUnhealthy,
  healthOfRow,
  rowOutOfServiceReason,
  statusOfRow,
  WORKER_COLUMN,
} from "./row-health.ts";
export { type RegionShare, SHARE_TEXTS, sharesOf, type SteeredRegion } from "./shares.ts";
export { isLastingFailure, type SourceRead, SourceReads } from "./source-reads.ts";
export { mergeTimelines, type Timeline, TIMELINE_KINDS, type TimelineEntry } from "./timeline.ts";
export { truncateMachines } from "./truncate.ts";
export { type Absence, type NodeAbsence, WorkerHealth, type WorkersDown } from "./worker-health.ts";
export {
  claimantsOfRow,
  holderAt,
  hostOfRow,
  hostsOf,
  type NamedHost,
  previousHolder,
  withTakeover,
} from "./worker-hosts.ts";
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
} from "./worker-orders.ts";
