/**
 * Decides whether the registrar marks a service as `started`, so that it gets traffic. The decision combines the state
 * that the service's source reports, maintenance mode, and the results of the health checks. For a stopped service it
 * also gives the reason, which `patina apps explain` shows.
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
  const { state = "started", failure } = service;
  // `failure` is the output of a check that the source runs itself. Without one, a service that its source has not
  // started needs no reason.
  if (state !== "started" && failure === undefined) return { state };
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

/** Whether the service should be serving but is stopped, which gives its row the failing tag. */
export function countsAsFailing(
  { state, reason }: Verdict,
  service: Pick<DiscoveredService, "state" | "isFailing">,
): boolean {
  // Every reason except maintenance mode counts as a failure.
  if (reason !== undefined) return isFailing(reason.cause);
  if (state !== "stopped") return false;
  // A source may know of a failure without giving a reason, as for a pod that is not ready.
  if (service.isFailing !== undefined) return service.isFailing;
  // If the source has started the service, it is stopped only because it awaits its first check. That counts as
  // failing, so that restarting the registrar changes no row.
  return (service.state ?? "started") === "started";
}

/** Keeps the first output of each cause, so that the agent need not replicate a new text after each probe. */
export function steadyReason(before: Reason | undefined, now: Reason): Reason {
  return before?.cause === now.cause ? before : now;
}

export function reasonText({ cause, output }: Reason): string {
  return output === "" ? cause : `${cause}: ${output}`;
}
