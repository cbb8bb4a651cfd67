/** Real agents for tests, scenarios and benchmarks: ops/testkit/README.md. */
export { DevFleet } from "./fleet/dev-fleet.ts";
export { DEFAULT_APP, Fleet } from "./fleet/fleet.ts";
export { THREE_HOSTS, TWO_REGIONS } from "./fleet/first-steps.ts";
export type { FleetOptions } from "./fleet/options.ts";
export { DNS_DOMAIN, type Host, withoutTls } from "./fleet/host.ts";
export { actAsOperator } from "./fleet/identity.ts";
export { filledApp, fillIndex } from "./fleet/large-index.ts";
export { PoorLink } from "./loopback/poor-link.ts";
export type { Machine, NewMachine } from "./fleet/machines.ts";
export { NO_CHECKPOINTS, openRegion } from "./fleet/open-region.ts";
export { needsRecordings, record, resume, startForRecording } from "./fleet/recordings.ts";
export { S3_PROGRAMS } from "./fleet/s3-store.ts";
export { needsRealNetwork, whyNoRealNetwork } from "./network/real-network.ts";
export { NO_CREDENTIALS, type Settings } from "./fleet/settings.ts";
export { hostNameOf } from "./loopback/names.ts";
export { type Finding, FLAWLESS, type Subject, type Verdict } from "./observer/findings.ts";
export { PROBES } from "./observer/interfaces.ts";
export { Observer, type ObserverOptions } from "./observer/observer.ts";
export { Agent, type Readiness } from "./processes/agent.ts";
export { untilEqual, untilJoined, untilNamed } from "./processes/agreement.ts";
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
} from "./processes/commands.ts";
export { agentCommand, CHECKOUT, type CommandLine, PATINA, patinaCommand, patinaIn } from "./processes/programs.ts";
export { RESTART_AFTER_MS, scheduleHostsTogether, Service } from "./processes/service.ts";
export { heldAfterRenameOf, killedAtRename, STRACE, syncsIn, withTracedSyncs } from "./processes/traced-syncs.ts";
export { run } from "./sandbox/command.ts";
export { Network } from "./sandbox/network.ts";
export { playInSandbox } from "./sandbox/play-in-sandbox.ts";
export { cutPower, needsPowerCuts, PowerDisk } from "./sandbox/power-disk.ts";
export { runInSandbox, sandboxed, whyNoSandbox } from "./sandbox/sandbox.ts";
export { isFakeTimeInstalled, WrongClock } from "./sandbox/wrong-clock.ts";
export { ENGINE_SYSTEMS, PACKAGED_ENGINES, type PackagedEngine, setUpEngine } from "./systemd/container-engines.ts";
export { debianRoot, type Software } from "./systemd/debian-root.ts";
export { needsSystemdHosts, SystemdHosts } from "./systemd/systemd-hosts.ts";
export type { SystemdHost } from "./systemd/systemd-host.ts";
export { startBrowser } from "./tools/browser.ts";
export { startConsul } from "./tools/consul.ts";
export { startEnvoy } from "./tools/envoy.ts";
export { Kubernetes, KUBERNETES_PROGRAMS } from "./tools/kubernetes.ts";
export { manualBlocks, manualText } from "./tools/manual.ts";
export { type Engine, needsDocker, needsPodman, startDocker, startPodman } from "./tools/containers.ts";
export { guideBlock, programsOf, PROXIES, proxyConfig, type RunningTool, startTool, TOOLS } from "./tools/proxies.ts";
export { Runbook } from "./tools/runbook.ts";
export { serveBoth } from "./tools/serve-both.ts";
export { SteadyRequests } from "./tools/steady-requests.ts";
export { Terminal } from "./tools/terminal.ts";
export { XdsClient, type XdsOptions } from "./tools/xds-client.ts";
export { ExpectationFailed, expectThat, expectWithin, seconds, succeeds, until } from "./until.ts";
export {
  buildRelease,
  commitNamed,
  hasRelease,
  LAST_RELEASE,
  needsRelease,
  type Release,
  RELEASES,
} from "./processes/releases.ts";
export { layOutPackage, packageFiles } from "./processes/package-files.ts";
