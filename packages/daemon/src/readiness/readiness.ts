/**
 * Builds the response of `/readyz`, which load balancers and `patina status` read. `reasons` says why clients should
 * not use this agent, and is empty if the agent is ready. The response also lists the agent's findings, which are
 * problems and warnings that do not affect its readiness.
 */
import type { Readiness } from "@patina/api";
import { type AppError, isUpFor, type ObstacleTo } from "@patina/base";
import { adviceOf, runbookIn, severityOf } from "@patina/health";
import type { ReplicatedDatabase } from "@patina/database";
import { monotonicMs } from "@patina/system";
import type { AgentDriver } from "../agent-driver.ts";
import type { ReportedFindings } from "../findings/reported-findings.ts";

interface Driver extends Pick<AgentDriver, "replica" | "duplicateNodeError"> {
  readonly agent: Pick<AgentDriver["agent"], "isDiskUnconfirmed" | "members">;
}

const REPLICA_REASONS: Record<ObstacleTo<"be-ready">, (driver: Driver) => string> = {
  behind: () => "not caught up with any peer since the start",
  joining: () =>
    "this agent is new, and is waiting for a member of its cluster. If this continues, check gossip.seeds and their port. To create a new cluster, start another of its seeds, or make this agent its only seed",
  "left-behind": () => "the cluster was restored, but this agent still has the old data",
  disconnected: ({ replica, agent }) => {
    const nowMs = monotonicMs();
    const seconds = Math.round((nowMs - (replica.staleSinceMs ?? nowMs)) / 1000);
    const responding = agent.members().filter(({ state }) => isUpFor("work", state));
    return `cut off for ${seconds} s: ${responding.length} members are up, and none is connected`;
  },
};

/**
 * `revoked` is set if this host is locked out of its cluster. `certificateEnded` is the time at which this agent's
 * certificate expired, and is undefined until then.
 */
export function readinessOf(
  driver: Driver,
  database: {
    readonly cluster: { readonly name: string };
    readonly owners: { readonly self: { readonly worker: string } };
    readonly schemas: Pick<ReplicatedDatabase["schemas"], "migrationError">;
  },
  otherReasons: readonly string[],
  reported: Pick<ReportedFindings, "found">,
  revoked?: AppError,
  certificateEnded?: string,
): Readiness {
  const lockedOutError = revoked ?? driver.duplicateNodeError;
  // The cluster ignores this agent if its host is revoked, or if a newer process has its node id. All other reasons
  // follow from that, so they are omitted.
  if (lockedOutError !== undefined) {
    const { code, message, hint = "" } = lockedOutError;
    return { ready: false, reasons: [message], code, hint };
  }

  const reasons: string[] = [];
  if (certificateEnded !== undefined)
    reasons.push(`its certificate has expired at ${certificateEnded}, so other agents and HTTPS clients refuse it`);
  for (const obstacle of driver.replica.obstaclesTo("be-ready")) reasons.push(REPLICA_REASONS[obstacle](driver));
  const schemaError = database.schemas.migrationError;
  if (schemaError !== undefined) reasons.push(`this agent cannot apply the cluster's schema: ${schemaError.message}`);
  reasons.push(...otherReasons);

  // The database is unconfirmed if no peer has checked since the start that its disk was not reset to an older state.
  const isDiskUnconfirmed = driver.agent.isDiskUnconfirmed;
  const findings = [...reported.found].map(([name, text]) => {
    return {
      name,
      severity: severityOf(name),
      text,
      ...adviceOf(name, database.cluster.name, database.owners.self.worker),
      ...runbookIn(text),
    };
  });
  // `warnings` has the texts of all findings, and `problems` only the severe ones. Empty fields are omitted.
  const warnings = findings.map(({ text }) => text);
  const problems = findings.filter(({ severity }) => severity === "problem").map(({ text }) => text);
  return {
    ready: reasons.length === 0,
    reasons,
    ...(certificateEnded === undefined ? {} : { certificate_ended: certificateEnded }),
    ...(isDiskUnconfirmed ? { unconfirmed: true } : {}),
    ...(warnings.length === 0 ? {} : { warnings, findings }),
    ...(problems.length === 0 ? {} : { problems }),
  };
}
