/**
 * Decides whether the registrar marks a service as `started`, so that it gets traffic. Three things can prevent that:
 * the source in which the service was discovered (such as Docker), maintenance mode, and the registrar's health checks.
 * For a stopped service, the verdict also gives the reason, which `patina apps explain` shows.
 */
import { isFailing as isFailureCause } from "@patina/endpoints";
import type { Result } from "./checks/tally.js";
import type { DiscoveredService } from "./listing.js";

export interface SeenCheck extends Result {
  readonly name: string;
  /** True if the registrar has just started, and the check's first probe has not finished. */
  readonly isAwaited: boolean;
}

export interface Evidence {
  readonly service: Pick<DiscoveredService, "state" | "failure">;
  readonly maintenance: string | undefined;
  readonly checks: readonly SeenCheck[];
  /** The state of the service's row when the registrar started, if it had a row. */
  readonly earlier: string | undefined;
  /** If true, a check with the status `warning` stops the service. */
  readonly isOnlyPassing: boolean;
}

export interface Reason {
  /** A short description that stays the same while a check keeps failing, unlike `output`. */
  readonly cause: string;
  readonly output: string;
}

export interface Verdict {
  readonly state: string;
  readonly reason?: Reason;
  readonly warning?: string;
}

export function verdictOn(evidence: Evidence): Verdict {
  // The source may run a check of its own, such as Docker's HEALTHCHECK. `failure` is its output if it has failed.
  const { state: stateAtSource = "started", failure: failedHealthcheckOutput } = evidence.service;
  const isDownWithoutFailedCheck = stateAtSource !== "started" && failedHealthcheckOutput === undefined;
  if (isDownWithoutFailedCheck) return { state: stateAtSource }; // For example, the container has exited.
  // If several reasons apply, maintenance is reported first, then the source's check, and then the registrar's checks.
  if (evidence.maintenance !== undefined)
    return { state: "stopped", reason: { cause: `maintenance: ${evidence.maintenance}`, output: "" } };
  if (failedHealthcheckOutput !== undefined)
    return { state: stateAtSource, reason: { cause: "HEALTHCHECK fails", output: failedHealthcheckOutput } };
  return verdictOnChecks(evidence);
}

function verdictOnChecks({ checks, earlier: stateBeforeRestart, isOnlyPassing }: Evidence): Verdict {
  const isNewService = stateBeforeRestart === undefined;
  if (isNewService) return judgeResults(checks, isOnlyPassing);

  // Restarting the registrar must not stop a running service, so only the checks that have finished are judged.
  const finishedChecks = checks.filter(({ isAwaited }) => !isAwaited);
  const verdict = judgeResults(finishedChecks, isOnlyPassing);
  if (verdict.state === "stopped") return verdict;
  // Nor must it start a stopped service before all results are in.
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

/** Tells a failed service, whose row gets the tag `patina.failing`, from one that runs or was stopped on purpose. */
export function countsAsFailing(verdict: Verdict, atSource: Pick<DiscoveredService, "state" | "isFailing">): boolean {
  // Every cause except maintenance mode is a failure.
  if (verdict.reason !== undefined) return isFailureCause(verdict.reason.cause);
  if (verdict.state !== "stopped") return false;

  // The service is stopped without a reason. Some sources say whether it has failed, as for a pod that is not ready.
  const { isFailing: hasFailedAtSource, state: stateAtSource = "started" } = atSource;
  if (hasFailedAtSource !== undefined) return hasFailedAtSource;
  // Two cases remain:
  // - The source has stopped the service, which is no failure.
  // - The service runs at its source, but a restarted registrar keeps it stopped until its checks have finished (see
  //   `staysStopped` above). Its row must keep the tag meanwhile.
  return stateAtSource === "started";
}

/** Keeps the first output of each cause, so that the agent need not replicate a new text after each probe. */
export function steadyReason(before: Reason | undefined, now: Reason): Reason {
  return before?.cause === now.cause ? before : now;
}

export function reasonText({ cause, output }: Reason): string {
  return output === "" ? cause : `${cause}: ${output}`;
}
