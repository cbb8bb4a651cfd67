/**
 * This package sets up the hosts of a fleet. It manages the operator's fleet directory with its CAs, builds each host's
 * join bundle (configuration and keys), and installs that bundle on the host. It is used by CLI commands, and must not
 * be imported by an agent.
 *
 *   tls/      CAs, and certificates for members and clients
 *   hosts/    the fleet directory, join bundles, enrolment and installation
 *   check/    checks of whether an agent could start on this host
 */
export { type Finding } from "./finding.ts";
export { FleetDir } from "./hosts/fleet-dir.ts";
export {
  AGENT_PORTS,
  apiOf,
  CHOSEN_PORTS,
  type ChosenPorts,
  CLUSTER_NAME,
  type FleetPlan,
  type FleetHost,
  portsOf,
} from "./hosts/fleet-plan.ts";
export {
  asRebuilt,
  checkpointsUrlOf,
  clustersBelow,
  clustersWithoutStore,
  hasHadHosts,
  isClusterStore,
  isPresumedNew,
  type KeyChoice,
  withDefaultsBack,
  withLayout,
} from "./hosts/cluster-stores.ts";
export {
  accessKeyIn,
  assertSeparateStore,
  hasOnlyOwnStores,
  hasS3Identity,
  readCredentialsFile,
  type StoreCredentials,
} from "./hosts/own-stores.ts";
export { NEW_FLEET, withNeighboursMarked } from "./hosts/plan-changes.ts";
export { groupIdOf } from "./hosts/agent-user.ts";
export { composeNamesIn, composeNamesOf, withComposeNames } from "./hosts/compose-names.ts";
export { dnsAllowText, parseDnsAllow } from "./hosts/dns-callers.ts";
export { enrol } from "./hosts/enrol.ts";
export { checkShellOnlyVariables, readEnvironmentFile } from "./hosts/environment-file.ts";
export { withHost } from "./hosts/fleet-growth.ts";
export { grantAgentsReadAccess, restrictEnvironmentFiles } from "./hosts/host-access.ts";
export { bytesOf, installRegisterFlags, planVariables, variablesSchema } from "./hosts/host-settings.ts";
export { DEFAULT_DIRECTORIES, installJoinBundle, planConfig } from "./hosts/install.ts";
export { type JoinBundle, joinBundleFor, readJoinBundle } from "./hosts/join-bundle.ts";
export { beginRound, hostsBehind, hostsInRound, nextRotationRound, type Round, ROUNDS } from "./hosts/rotation.ts";
export { createJoinToken, prepareSigner } from "./hosts/signers.ts";
export { checkStaged, type Received } from "./hosts/staging.ts";
export {
  ensureStartedSettings,
  loadVariablesOfUnit,
  settingsBeforeReload,
  settingsOfUnit,
} from "./hosts/started-settings.ts";
export { watchStart } from "./hosts/start-watch.ts";
export { createUser, giveRouterOwnUser } from "./hosts/create-users.ts";
export { hasSystemd, startService } from "./hosts/systemd.ts";
export { agentServiceOf, unitsOf } from "./hosts/units.ts";
export { home, PROGRAMS } from "./programs.ts";
export {
  type AuthorityDir,
  createAuthorityDir,
  isAuthorityDir,
  openAuthorityDir,
  signersAuthorityIn,
} from "./tls/authority-dir.ts";
export { issueClient, replacedSerials } from "./tls/client-dir.ts";
export { ensureMember, issueMember, memberPathsIn, renewMember } from "./tls/member-dir.ts";
export { showFile, type ShownCertificate } from "./tls/show-file.ts";
export { AUTHORITY_DAYS, MEMBER_DAYS } from "./tls/validity.ts";
export { ANONYMOUS_CLIENTS } from "./check/anonymous-sql.ts";
export { checkAgent } from "./check/check-agent.ts";
export { featureSections } from "./feature-sections.ts";
export { conflictOnHost, isAgentRunning } from "./hosts/running-agents.ts";
