/**
 * Decides whether the registrar marks a service as `started`, so that it gets traffic. Three things can prevent that:
 * the source in which the service was discovered (such as Docker), maintenance mode, and the registrar's health checks.
 * For a stopped service, the verdict also gives the reason, which `patina apps explain` shows.
 */
import { isFailing } from "@patina/endpoints";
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
  const { service, maintenance } = evidence;
  // `failure` is the output of a failed check that the source runs itself, such as Docker's HEALTHCHECK.
  const { state = "started", failure } = service;
  const isSimplyNotStarted = state !== "started" && failure === undefined;
  if (isSimplyNotStarted) return { state };
  if (maintenance !== undefined)
    return { state: "stopped", reason: { cause: `maintenance: ${maintenance}`, output: "" } };
  if (failure !== undefined) return { state, reason: { cause: "HEALTHCHECK fails", output: failure } };
  return verdictOnChecks(evidence);
}

/** Judges a service that its source has started. */
function verdictOnChecks({ checks, earlier: stateBeforeRestart, isOnlyPassing }: Evidence): Verdict {
  // After a restart, an existing row keeps its state until its checks have results, so that no traffic is dropped.
  const isNewService = stateBeforeRestart === undefined;
  const countedChecks = isNewService ? checks : checks.filter(({ isAwaited }) => !isAwaited);
  const failing = countedChecks.filter(
    ({ status }) => status === "critical" || (isOnlyPassing && status === "warning"),
  );
  // Prefer a check with an output, which explains the failure. A check that has not run yet has none.
  const failed = failing.find(({ output }) => output !== "") ?? failing[0];
  if (failed !== undefined) {
    const cause = `check ${failed.name} ${failed.output === "" ? "has not passed" : "fails"}`;
    return { state: "stopped", reason: { cause, output: failed.output } };
  }
  const isAwaitingResults = countedChecks.length < checks.length;
  if (isAwaitingResults && stateBeforeRestart !== "started") return { state: "stopped" };
  const warned = countedChecks.find(({ status }) => status === "warning");
  if (warned === undefined) return { state: "started" };
  const warning = `check ${warned.name} warns, and the machine keeps its traffic. Consul's ?passing would leave it out, as --only-passing does`;
  return { state: "started", warning };
}

/** Tells a failed service, whose row gets the tag `patina.failing`, from one that runs or was stopped on purpose. */
export function countsAsFailing(verdict: Verdict, atSource: Pick<DiscoveredService, "state" | "isFailing">): boolean {
  // Every reason except maintenance mode counts as a failure.
  if (verdict.reason !== undefined) return isFailing(verdict.reason.cause);
  if (verdict.state !== "stopped") return false;
  // A source may know of a failure without giving a reason, as for a pod that is not ready.
  if (atSource.isFailing !== undefined) return atSource.isFailing;
  // If the source has started the service, it is stopped only because it awaits its first check. That counts as
  // failing, so that restarting the registrar changes no row.
  const awaitsFirstCheck = (atSource.state ?? "started") === "started";
  return awaitsFirstCheck;
}

/** Keeps the first output of each cause, so that the agent need not replicate a new text after each probe. */
export function steadyReason(before: Reason | undefined, now: Reason): Reason {
  return before?.cause === now.cause ? before : now;
}

export function reasonText({ cause, output }: Reason): string {
  return output === "" ? cause : `${cause}: ${output}`;
}
