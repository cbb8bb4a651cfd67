/**
 * Turns one machine's row into an endpoint with its health. This is the first step in building an endpoint list. Later
 * steps compare the app's machines with each other, and may mark more of them as `critical`.
 */
import { addressOf, type EndpointRules, isStartedRow } from "./endpoint-rules.js";
import type { EndpointBase } from "./fields.js";
import type { MachineRow } from "./labels.js";
import type { LocatedMachine } from "./machine-locations.js";
import { failedCheckOutput, type OutOfService, type Reason } from "./out.js";
import { assessRow } from "./row-health.js";

export interface EvaluatedMachine {
  readonly endpoint: EndpointBase;
  readonly row: MachineRow;
  readonly isStarted: boolean;
  /** Why its worker, registrar or region makes the machine `critical`. Undefined if nothing is wrong with them. */
  readonly reason: Reason | undefined;
  /** The output of the failed check for which the registrar has stopped the machine. */
  readonly check: string | undefined;
}

/** `out` is what the machine's region reports as out of service. Returns undefined without a valid address. */
export function evaluateMachine(
  { region, row, hosts }: LocatedMachine,
  out: OutOfService | undefined,
  rules: EndpointRules,
): EvaluatedMachine | undefined {
  const address = addressOf(row, rules);
  if (address === undefined) return undefined;
  const { host, port } = address;
  const { id, worker, reason } = assessRow(row, hosts, out, rules);
  const endpoint: EndpointBase = {
    id,
    region,
    host,
    ...(port === undefined ? {} : { port }),
    ...(worker === undefined ? {} : { worker }),
    health: reason === undefined ? "passing" : "critical",
  };
  const isStarted = isStartedRow(row, rules);
  return { endpoint, row, isStarted, reason, check: isStarted ? undefined : failedCheckOutput(id, out, row) };
}

/** Unlike `endpoint.health`, which reflects only `reason`, this also requires the machine to be started. */
export function isHealthy({ isStarted, reason }: EvaluatedMachine): boolean {
  return isStarted && reason === undefined;
}

export function asCritical(machine: EvaluatedMachine, reason: Reason): EvaluatedMachine {
  return { ...machine, reason, endpoint: { ...machine.endpoint, health: "critical" } };
}
