/**
 * This package sets up the hosts of a fleet. It manages the operator's fleet directory with its CAs, builds each host's
 * join bundle (configuration and keys), and installs that bundle on the host. It is used by CLI commands, and must not
 * be imported by an agent.
 *
 *   tls/      CAs, and certificates for members and clients
 *   hosts/    the fleet directory, join bundles, enrolment and installation
 *   check/    checks of whether an agent could start on this host
 */
export { type Finding } from "./finding.js";
export { FleetDir } from "./hosts/fleet-dir.js";
export {
  AGENT_PORTS,
  apiOf,
  CHOSEN_PORTS,
  type ChosenPorts,
  CLUSTER_NAME,
  type FleetPlan,
  type FleetHost,
  portsOf,
} from "./hosts/fleet-plan.js";
export { assertSeparateStore, hasOnlyOwnStores, hasS3Identity, readCredentialsFile } from "./hosts/own-stores.js";
export { withNeighboursMarked } from "./hosts/plan-changes.js";
export { groupIdOf } from "./hosts/agent-user.js";
export { enrol } from "./hosts/enrol.js";
export { checkShellOnlyVariables, readEnvironmentFile } from "./hosts/environment-file.js";
export { withHost } from "./hosts/fleet-growth.js";
export { grantAgentsReadAccess, restrictEnvironmentFiles } from "./hosts/host-access.js";
export { bytesOf, installRegisterFlags, planVariables, variablesSchema } from "./hosts/host-settings.js";
export { DEFAULT_DIRECTORIES, installJoinBundle, planConfig } from "./hosts/install.js";
export { type JoinBundle, joinBundleFor, readJoinBundle } from "./hosts/join-bundle.js";
export { beginRound, hostsBehind, hostsInRound, nextRotationRound, type Round, ROUNDS } from "./hosts/rotation.js";
export { createJoinToken, prepareSigner } from "./hosts/signers.js";
export { checkStaged, type Received } from "./hosts/staging.js";
export {
  ensureStartedSettings,
  loadVariablesOfUnit,
  settingsBeforeReload,
  settingsOfUnit,
} from "./hosts/started-settings.js";
export { watchStart } from "./hosts/start-watch.js";
export { createUser, giveRouterOwnUser } from "./hosts/create-users.js";
export { hasSystemd, startService } from "./hosts/systemd.js";
export { agentServiceOf, unitsOf } from "./hosts/units.js";
export { home, PROGRAMS } from "./programs.js";
export {
  type AuthorityDir,
  createAuthorityDir,
  isAuthorityDir,
  openAuthorityDir,
  signersAuthorityIn,
} from "./tls/authority-dir.js";
export { issueClient, replacedSerials } from "./tls/client-dir.js";
export { ensureMember, issueMember, memberPathsIn, renewMember } from "./tls/member-dir.js";
export { showFile, type ShownCertificate } from "./tls/show-file.js";
export { AUTHORITY_DAYS, MEMBER_DAYS } from "./tls/validity.js";
export { checkAgent } from "./check/check-agent.js";
export { featureSections } from "./feature-sections.js";
export { conflictOnHost, isAgentRunning } from "./hosts/running-agents.js";
