/** Decides the state of a service's row, and says why it gets no traffic. */
import { isFailing } from "@patina/endpoints";
import type { Result } from "./checks/tally.js";
import type { Found } from "./listing.js";

export interface SeenCheck extends Result {
  readonly name: string;
  /** The registrar has just started, and the check's first probe has not ended. */
  readonly isAwaited: boolean;
}

export interface Evidence {
  readonly service: Pick<Found, "state" | "failure">;
  readonly maintenance: string | undefined;
  readonly checks: readonly SeenCheck[];
  /** The state of its row when the registrar started. */
  readonly earlier: string | undefined;
  /** A check with the status `warning` stops the service. */
  readonly isOnlyPassing: boolean;
}

export interface Reason {
  /** Stays the same while a check keeps failing, unlike its output. */
  readonly cause: string;
  readonly output: string;
}

export interface Verdict {
  readonly state: string;
  readonly reason?: Reason;
  readonly warning?: string;
}

export function verdictOn({ service, maintenance, checks, earlier, isOnlyPassing }: Evidence): Verdict {
  const { state = "started", failure } = service;
  if (state !== "started" && failure === undefined) return { state };
  if (maintenance !== undefined)
    return { state: "stopped", reason: { cause: `maintenance: ${maintenance}`, output: "" } };
  if (failure !== undefined) return { state, reason: { cause: "HEALTHCHECK fails", output: failure } };
  const known = earlier === undefined ? checks : checks.filter(({ isAwaited }) => !isAwaited);
  const failing = known.filter(({ status }) => status === "critical" || (isOnlyPassing && status === "warning"));
  const failed = failing.find(({ output }) => output !== "") ?? failing[0];
  if (failed !== undefined) {
    const cause = `check ${failed.name} ${failed.output === "" ? "has not passed" : "fails"}`;
    return { state: "stopped", reason: { cause, output: failed.output } };
  }
  if (known.length < checks.length && earlier !== "started") return { state: "stopped" };
  const warned = known.find(({ status }) => status === "warning");
  if (warned === undefined) return { state };
  const warning = `check ${warned.name} warns, and the machine keeps its traffic. Consul's ?passing would leave it out, as --only-passing does`;
  return { state, warning };
}

/** Whether the service is stopped although it is meant to serve. One that only awaits its first check is, so a restart changes no row. */
export function failsBy({ state, reason }: Verdict, service: Pick<Found, "state" | "isFailing">): boolean {
  if (reason !== undefined) return isFailing(reason.cause);
  return state === "stopped" && (service.isFailing ?? (service.state ?? "started") === "started");
}

/** Keeps the first output of each cause, so that the agent need not replicate a new text after each probe. */
export function steadyReason(before: Reason | undefined, now: Reason): Reason {
  return before?.cause === now.cause ? before : now;
}

export function reasonText({ cause, output }: Reason): string {
  return output === "" ? cause : `${cause}: ${output}`;
}
