/**
 * Decides whether the registrar marks a service as `started`, so that it gets traffic. A service can be stopped by its
 * source (such as Docker), by maintenance mode, or by the registrar's health checks. For a stopped service, this file
 * also gives the reason, and decides whether the stop counts as a failure.
 */
import { isFailing as isFailureCause } from "@patina/endpoints";
import type { Result } from "./checks/tally.ts";
import type { DiscoveredService, Reason } from "./listing.ts";

export interface SeenCheck extends Result {
  readonly name: string;
  /** True if the registrar has just started, and the check's first probe has not finished. */
  readonly isAwaited: boolean;
}

export interface Evidence {
  readonly service: Pick<DiscoveredService, "state" | "failure" | "failedStarts">;
  /** The reason for maintenance mode, if the service or its worker is in that mode. */
  readonly maintenance: string | undefined;
  readonly checks: readonly SeenCheck[];
  /** The state of the service's row when the registrar started, if it had a row. */
  readonly earlier: string | undefined;
  /** If true, a check with the status `warning` stops the service. */
  readonly isOnlyPassing: boolean;
}

export interface Verdict {
  readonly state: string;
  readonly reason?: Reason;
  readonly warning?: string;
}

export function verdictOn(evidence: Evidence): Verdict {
  const { state: stateAtSource = "started", failure, failedStarts } = evidence.service;
  const hasFailedAtSource = (failure ?? failedStarts) !== undefined;
  if (stateAtSource !== "started" && !hasFailedAtSource) return { state: stateAtSource }; // As after `docker stop`.
  // If several reasons apply, maintenance is reported first, then the source's failure, and then the registrar's checks.
  if (evidence.maintenance !== undefined)
    return { state: "stopped", reason: { cause: `maintenance: ${evidence.maintenance}`, output: "" } };
  if (failure !== undefined) return { state: stateAtSource, reason: failure };
  const verdict = verdictOnChecks(evidence);
  const isHealthy = stateAtSource === "started" && verdict.state === "started";
  return failedStarts === undefined || isHealthy ? verdict : { state: "stopped", reason: failedStarts };
}

function verdictOnChecks({ checks, earlier: stateBeforeRestart, isOnlyPassing }: Evidence): Verdict {
  const isNewService = stateBeforeRestart === undefined;
  if (isNewService) return judgeResults(checks, isOnlyPassing);

  // The service had a row before the registrar restarted. An unfinished check must not change that row's state, so only
  // the finished checks can stop the service.
  const finishedChecks = checks.filter(({ isAwaited }) => !isAwaited);
  const verdict = judgeResults(finishedChecks, isOnlyPassing);
  if (verdict.state === "stopped") return verdict;
  // Likewise, a service that was stopped before the restart stays stopped until all its checks have finished.
  const staysStopped = stateBeforeRestart !== "started" && checks.some(({ isAwaited }) => isAwaited);
  return staysStopped ? { state: "stopped" } : verdict;
}

function judgeResults(checks: readonly SeenCheck[], isOnlyPassing: boolean): Verdict {
  const failing = checks.filter(({ status }) => status === "critical" || (isOnlyPassing && status === "warning"));
  // Prefer a check with an output, which explains the failure. A check that has not run yet has none.
  const failed = failing.find(({ output }) => output !== "") ?? failing[0];
  if (failed !== undefined) {
    const cause = `check ${failed.name} ${failed.output === "" ? "has not passed" : "fails"}`;
    return { state: "stopped", reason: { cause, output: failed.output } };
  }
  const warned = checks.find(({ status }) => status === "warning");
  if (warned === undefined) return { state: "started" };
  const warning = `check ${warned.name} warns, and the machine keeps its traffic. Consul's ?passing would leave it out, as --only-passing does`;
  return { state: "started", warning };
}

/** Whether the service has failed, as opposed to running or having been stopped on purpose. */
export function countsAsFailing(verdict: Verdict, atSource: Pick<DiscoveredService, "state" | "isFailing">): boolean {
  // Every cause except maintenance mode is a failure.
  if (verdict.reason !== undefined) return isFailureCause(verdict.reason.cause);
  if (verdict.state !== "stopped") return false;

  // The service is stopped, but neither by a check nor by maintenance mode. If the source says whether the service has
  // failed, as Kubernetes does for a pod, believe the source.
  const { isFailing: hasFailedAtSource, state: stateAtSource = "started" } = atSource;
  if (hasFailedAtSource !== undefined) return hasFailedAtSource;
  // Two cases remain. A container that was stopped is no failure. A container that runs is stopped here only because it
  // was stopped before the registrar's restart, and it counts as failing until its checks have finished.
  return stateAtSource === "started";
}

/** Returns the earlier reason if the cause is unchanged, so that the agent need not replicate each probe's output. */
export function keepReasonIfSameCause(before: Reason | undefined, now: Reason): Reason {
  return before?.cause === now.cause ? before : now;
}

export function reasonText({ cause, output }: Reason): string {
  return output === "" ? cause : `${cause}: ${output}`;
}
