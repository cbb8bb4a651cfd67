/**
 * Lists the health checks of replication and checkpoints (backups) that every agent runs. Each check detects one
 * _finding_, a named problem that `patina status` shows. A check returns a message for the operator, or undefined if
 * all is well. Many checks just return a component's `fault`, which is such a message.
 */
import { originNode, usableApi } from "@patina/base";
import { type AgentStore, type CheckpointService, futureStampsFault } from "@patina/backup";
import { systemNow } from "@patina/system";
import type { AgentDriver } from "../agent-driver.ts";
import type { DaemonConfig } from "../config/config.ts";
import { datagramFault, stalledFault } from "./lag.ts";
import { connectivityOf } from "./connectivity.ts";
import { ReportedFindings, type ReportedFindingsOptions } from "./reported-findings.ts";

/** Overload is reported only after this time, because an agent is briefly busy while it catches up after its start. */
const OVERLOADED_AFTER_SECONDS = 30;
/**
 * How long datagrams must be missing before they count as blocked. A dead member sends no datagrams either, but is
 * declared dead within this time.
 */
const NO_DATAGRAMS_AFTER_SECONDS = 20;

interface AddressConfig {
  readonly gossip: Pick<DaemonConfig["gossip"], "address" | "advertise">;
  readonly api: { readonly advertise?: string | undefined };
}

type CheckpointMonitors = Pick<
  CheckpointService,
  "separateStore" | "ownership" | "status" | "generations" | "clock" | "shutOut" | "upkeep" | "lostWrites"
>;

/** Starts the checks. `checkpoints` and `agentStore` are undefined if no object store is configured. */
export function watchFindings(
  { gossip, api }: AddressConfig,
  driver: Pick<
    AgentDriver,
    "wasLastDialAccepted" | "restore" | "agent" | "members" | "membership" | "replica" | "slowdown" | "database"
  >,
  checkpoints: CheckpointMonitors | undefined,
  log: ReportedFindingsOptions["log"],
  agentStore?: AgentStore,
): ReportedFindings {
  const findings = new ReportedFindings({
    // `ReportedFindings` has two checks of its own. It uses `self` and `members` to find another agent with our
    // address, and `silentSeeds` to report seeds that never respond.
    self: gossip.advertise ?? gossip.address,
    members: () => driver.members(),
    silentSeeds: () => unexplainedSeeds(driver),
    // The other checks, by the name of their finding.
    others: {
      "separate-store": () => checkpoints?.separateStore.fault, // Our peers use another object store.
      "foreign-store": () => checkpoints?.ownership.fault, // The store belongs to another fleet.
      "shut-out": () => checkpoints?.shutOut.fault, // This host is locked out of its cluster.
      // Some writes are dated in the future, by both this host's clock and the store's.
      "future-stamps": () =>
        futureStampsFault(driver.database, Math.max(systemNow().wallMs, checkpoints?.clock.estimateMs() ?? 0)),
      "unreadable-store": () => checkpoints?.generations.fault ?? agentStore?.watch.fault,
      "blocked-restore": () => driver.restore.blockedFault,
      "left-behind": () => driver.restore.leftBehindFault,
      "failing-checkpoints": () => checkpoints?.status.fault,
      "refused-checkpoint": () => checkpoints?.status.failedAttemptWarning,
      "overwriting-store": () => agentStore?.createOnly.fault, // The store ignores conditional writes.
      "former-store": () => agentStore?.outdatedSetting, // The configuration names the fleet's previous store.
      "ignored-proxy": () => agentStore?.ignoredProxy, // The host has an HTTP proxy that the agent does not use.
      "unrestorable-backup": () => checkpoints?.lostWrites.fault ?? checkpoints?.upkeep.fault,
      "unusable-api": () => apiFault(api.advertise),
      "stalled-replication": () => stalledFault(connectivityOf(driver)),
      "overdue-changes": () => overdueFault(driver.agent.overdue(systemNow())),
      "quarantined-changes": () => quarantineFault(driver.database.quarantinedCount()),
    },
    log,
  });
  // These two findings are reported only once the problem has lasted for a while.
  findings.watch("overloaded-host", () => overloadFault(driver.slowdown), OVERLOADED_AFTER_SECONDS);
  findings.watch("blocked-datagrams", () => datagramFault(connectivityOf(driver)), NO_DATAGRAMS_AFTER_SECONDS);
  return findings;
}

/** Two generations cannot gossip. The findings about the restore already name the agent that is at fault. */
function unexplainedSeeds({
  membership,
  replica,
  restore,
}: Pick<AgentDriver, "membership" | "replica" | "restore">): string[] {
  if (replica.is("left-behind")) return [];
  return membership.silentSeeds.filter((seed) => !restore.otherGeneration().some(({ address }) => address === seed));
}

function overloadFault(slowdown: number): string | undefined {
  if (slowdown === 1) return undefined;
  return `this host is overloaded, so its agent needs up to ${slowdown} times as long to notice a dead worker: give the agent more processor time, or split the region`;
}

function apiFault(advertise: string | undefined): string | undefined {
  if (advertise === undefined || usableApi(advertise) !== undefined) return undefined;
  return "routers cannot use this agent's api.advertise, and ask the region's other agents: write it as http://HOST:PORT, without credentials, query and fragment";
}

function overdueFault(overdue: ReturnType<AgentDriver["agent"]["overdue"]>): string | undefined {
  if (overdue === undefined) return undefined;
  return `other agents have had changes of node ${originNode(overdue.origin)} for ${Math.round(overdue.forMs / 1000)} s that are still missing here, so some rows are outdated: check that node's clock, and this host's network and disk`;
}

function quarantineFault(changes: number): string | undefined {
  if (changes === 0) return undefined;
  const what = changes === 1 ? "1 change of another agent" : `${changes} changes of other agents`;
  return `${what} cannot be applied here, so some rows may be outdated: \`patina quarantine list\` shows the reasons`;
}
