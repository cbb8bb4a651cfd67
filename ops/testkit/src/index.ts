/** Real agents for tests, scenarios and benchmarks: ops/testkit/README.md. */
export { DevFleet } from "./fleet/dev-fleet.js";
export { DEFAULT_APP, Fleet } from "./fleet/fleet.js";
export { THREE_HOSTS, TWO_REGIONS } from "./fleet/first-steps.js";
export type { FleetOptions } from "./fleet/options.js";
export { DNS_DOMAIN, type Host, withoutTls } from "./fleet/host.js";
export { actAsOperator } from "./fleet/identity.js";
export { filledApp, fillIndex } from "./fleet/large-index.js";
export { PoorLink } from "./loopback/poor-link.js";
export type { Machine, NewMachine } from "./fleet/machines.js";
export { NO_CHECKPOINTS, openRegion } from "./fleet/open-region.js";
export { S3_PROGRAMS } from "./fleet/s3-store.js";
export { needsRealNetwork, whyNoRealNetwork } from "./network/real-network.js";
export { NO_CREDENTIALS, type Settings, withSettings } from "./fleet/settings.js";
export { hostNameOf } from "./loopback/names.js";
export { type Finding, FLAWLESS, type Subject, type Verdict } from "./observer/findings.js";
export { PROBES } from "./observer/interfaces.js";
export { Observer, type ObserverOptions } from "./observer/observer.js";
export { Agent, type Readiness } from "./processes/agent.js";
export { untilEqual, untilJoined, untilNamed } from "./processes/agreement.js";
export {
  type CommandResult,
  type Environment,
  outputOf,
  runAgent,
  runCommand,
  runPatina,
  type Started,
  startPatina,
  startProgram,
} from "./processes/commands.js";
export { agentCommand, CHECKOUT, type CommandLine, PATINA, patinaCommand, patinaIn } from "./processes/programs.js";
export { RESTART_AFTER_MS, scheduleHostsTogether, Service } from "./processes/service.js";
export { heldAfterRenameOf, killedAtRename, STRACE, syncsIn, withTracedSyncs } from "./processes/traced-syncs.js";
export { run } from "./sandbox/command.js";
export { Network } from "./sandbox/network.js";
export { playInSandbox } from "./sandbox/play-in-sandbox.js";
export { cutPower, needsPowerCuts, PowerDisk } from "./sandbox/power-disk.js";
export { runInSandbox, sandboxed, whyNoSandbox } from "./sandbox/sandbox.js";
export { isFakeTimeInstalled, WrongClock } from "./sandbox/wrong-clock.js";
export { ENGINE_SYSTEMS, PACKAGED_ENGINES, type PackagedEngine, setUpEngine } from "./systemd/container-engines.js";
export { debianRoot, type Software } from "./systemd/debian-root.js";
export { needsSystemdHosts, SystemdHosts } from "./systemd/systemd-hosts.js";
export type { SystemdHost } from "./systemd/systemd-host.js";
export { startBrowser } from "./tools/browser.js";
export { startConsul } from "./tools/consul.js";
export { startEnvoy } from "./tools/envoy.js";
export { Kubernetes, KUBERNETES_PROGRAMS } from "./tools/kubernetes.js";
export { manualBlocks, manualText } from "./tools/manual.js";
export { type Engine, needsDocker, needsPodman, startDocker, startPodman } from "./tools/containers.js";
export { guideBlock, programsOf, PROXIES, proxyConfig, type RunningTool, startTool, TOOLS } from "./tools/proxies.js";
export { Runbook } from "./tools/runbook.js";
export { serveBoth } from "./tools/serve-both.js";
export { SteadyRequests } from "./tools/steady-requests.js";
export { Terminal } from "./tools/terminal.js";
export { XdsClient, type XdsOptions } from "./tools/xds-client.js";
export { ExpectationFailed, expectThat, expectWithin, seconds, succeeds, until } from "./until.js";
export {
  buildRelease,
  commitNamed,
  hasRelease,
  LAST_RELEASE,
  needsRelease,
  type Release,
} from "./processes/releases.js";
export { layOutPackage, packageFiles } from "./processes/package-files.js";
