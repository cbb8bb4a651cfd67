/** Real agents for tests, scenarios and benchmarks: ops/guide/test-kit.md. */
export { DEFAULT_APP, Fleet, type FleetOptions } from "./fleet/fleet.js";
export type { Host } from "./fleet/host.js";
export { actAsOperator } from "./fleet/identity.js";
export type { Machine, NewMachine } from "./fleet/machines.js";
export { type Settings, withSettings } from "./fleet/settings.js";
export { type Finding, FLAWLESS, type Report } from "./observer/findings.js";
export { Observer } from "./observer/observer.js";
export { Agent, type Digest, type Readiness } from "./processes/agent.js";
export { untilEqual, untilJoined } from "./processes/agreement.js";
export {
  type CommandResult,
  type Environment,
  outputOf,
  runCommand,
  runPatina,
  type Started,
  startProgram,
} from "./processes/commands.js";
export { agentCommand, CHECKOUT, type CommandLine, PATINA, patinaIn } from "./processes/programs.js";
export { type Logged, RESTART_AFTER_MS } from "./processes/service.js";
export { ExpectationFailed, expectThat, seconds, succeeds, until } from "./until.js";
