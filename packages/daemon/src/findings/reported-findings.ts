/**
 * Collects the findings that an agent reports about itself, such as failing checkpoints or a seed that never responds.
 * These problems leave the agent ready, so they would otherwise go unnoticed until it is too late. Components register
 * a check for each finding, and all checks run once a second. A finding is logged when it appears, and is shown in
 * `/readyz` and the metrics while it lasts.
 */
import { originNode, usableApi } from "@patina/base";
import type { FindingName } from "@patina/health";
import type { Member } from "@patina/membership";
import { type AgentStore, type CheckpointService, futureStampsFault } from "@patina/backup";
import { everySeconds, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import type { AgentDriver } from "../agent-driver.js";
import type { DaemonConfig } from "../config/config.js";
import { datagramFault, stalledFault } from "./lag.js";
import { connectivityOf } from "./connectivity.js";
import { SharedAddress } from "./shared-address.js";

/** Checks for one finding. Returns its message, or undefined if the problem does not exist. */
export type FindingText = () => string | undefined;

export interface ReportedFindingsOptions {
  /** This agent's advertised gossip address. */
  readonly self: string;
  readonly members: () => readonly Member[];
  /** Seeds that have not answered since the start. */
  readonly silentSeeds: () => readonly string[];
  /** The checks for other findings, by name. A tier can add more with `watch`. */
  readonly others: Partial<Record<FindingName, FindingText>>;
  readonly log: Pick<Logger, "warn" | "info">;
  readonly monotonicMs?: () => number;
}

/** Unresponsive seeds are reported only after this time, because the agents of a new region start one after another. */
const SEEDS_SILENT_AFTER_MS = 30_000;
/** Overload is reported only after this time, because an agent is briefly busy while it catches up after its start. */
const OVERLOADED_AFTER_SECONDS = 30;
/** Missing datagrams are reported only after this time, by which a member that has simply died is declared dead. */
const NO_DATAGRAMS_AFTER_SECONDS = 20;

export class ReportedFindings {
  readonly #options: ReportedFindingsOptions;
  readonly #monotonicMs: () => number;
  readonly #beganMs: number;
  readonly #stopChecking: Stop;
  readonly #sharedAddress = new SharedAddress();
  readonly #checks: Map<FindingName, FindingText>;
  #found: ReadonlyMap<FindingName, string> = new Map();
  /** `#found` plus the findings that `checkOne` has added since the last `checkAll`, and that are not logged yet. */
  #foundWithUnlogged: ReadonlyMap<FindingName, string> | undefined;

  constructor(options: ReportedFindingsOptions) {
    this.#options = options;
    this.#checks = new Map(Object.entries(options.others) as [FindingName, FindingText][]);
    this.watch("shared-address", () => this.#sharedAddressText());
    this.watch("silent-seeds", () => this.#silentSeedsText());
    this.#monotonicMs = options.monotonicMs ?? ((): number => systemNow().monotonicMs);
    this.#beganMs = this.#monotonicMs();
    this.#stopChecking = everySeconds(1, () => this.checkAll());
  }

  /** The messages of the current findings, by name. */
  get found(): ReadonlyMap<FindingName, string> {
    return this.#foundWithUnlogged ?? this.#found;
  }

  /**
   * Registers a check. Its finding is reported only after it has lasted for `afterSeconds`, which hides problems that
   * every restart causes briefly. The seconds are counted as checks, so time in which the process was stalled does not
   * count.
   */
  watch(fault: FindingName, text: FindingText, afterSeconds = 0): void {
    let checksInARow = 0;
    this.#checks.set(fault, () => {
      const found = text();
      checksInARow = found === undefined ? 0 : checksInARow + 1;
      return checksInARow > afterSeconds ? found : undefined;
    });
  }

  /** Runs all checks, and logs the findings that have appeared or cleared. It is called every second. */
  checkAll(): void {
    const { log } = this.#options;
    const found = new Map<FindingName, string>();
    for (const [fault, textOf] of this.#checks) {
      const text = textOf();
      if (text !== undefined) found.set(fault, text);
    }
    for (const [fault, text] of found) if (!this.#found.has(fault)) log.warn({ fault }, text);
    for (const fault of this.#found.keys()) if (!found.has(fault)) log.info({ fault }, "a finding has cleared");
    this.#found = found;
    this.#foundWithUnlogged = undefined;
  }

  /** Runs one check immediately, for a finding that must be visible without delay. The next `checkAll` logs it. */
  checkOne(fault: FindingName): void {
    const text = this.#checks.get(fault)?.();
    if (text !== undefined) this.#foundWithUnlogged = new Map([...this.found, [fault, text]]);
  }

  close(): void {
    this.#stopChecking();
  }

  #sharedAddressText(): string | undefined {
    const { self, members } = this.#options;
    const [other] = this.#sharedAddress.check(self, members(), this.#monotonicMs());
    if (other === undefined) return undefined;
    return `another agent, node ${other.nodeId} (${other.meta.api}), advertises this agent's address ${self}: set gossip.advertise to each host's own address`;
  }

  #silentSeedsText(): string | undefined {
    if (this.#monotonicMs() - this.#beganMs < SEEDS_SILENT_AFTER_MS) return undefined;
    const { members, silentSeeds } = this.#options;
    const silent = silentSeeds().filter((seed) => !members().some(({ address }) => address === seed));
    if (silent.length === 0) return undefined;
    return `no answer from these seeds since this agent started: ${silent.join(", ")}. Check gossip.seeds, and that their port is open for UDP and TCP`;
  }
}

/** Creates the findings of a running agent, with the checks of its replication and its checkpoints. */
export function watchFindings(
  {
    gossip,
    api,
  }: { gossip: Pick<DaemonConfig["gossip"], "address" | "advertise">; api: { advertise?: string | undefined } },
  driver: Pick<AgentDriver, "accepts" | "agent" | "members" | "membership" | "slowdown" | "database">,
  checkpoints:
    | Pick<
        CheckpointService,
        "separateStore" | "ownership" | "status" | "generations" | "clock" | "shutOut" | "upkeep" | "lostWrites"
      >
    | undefined,
  log: ReportedFindingsOptions["log"],
  agentStore?: AgentStore,
): ReportedFindings {
  const findings = new ReportedFindings({
    self: gossip.advertise ?? gossip.address,
    members: () => driver.members(),
    silentSeeds: () => driver.membership.silentSeeds,
    others: {
      "separate-store": () => checkpoints?.separateStore.fault,
      "foreign-store": () => checkpoints?.ownership.fault,
      "shut-out": () => checkpoints?.shutOut.fault,
      "future-stamps": () =>
        futureStampsFault(driver.database, Math.max(systemNow().wallMs, checkpoints?.clock.estimateMs() ?? 0)),
      "unreadable-store": () => checkpoints?.generations.fault ?? agentStore?.watch.fault,
      "failing-checkpoints": () => checkpoints?.status.fault,
      "refused-checkpoint": () => checkpoints?.status.refusal,
      "overwriting-store": () => agentStore?.createOnly.fault,
      "former-store": () => agentStore?.outdatedSetting,
      "ignored-proxy": () => agentStore?.ignoredProxy,
      "unrestorable-backup": () => checkpoints?.lostWrites.fault ?? checkpoints?.upkeep.fault,
      "unusable-api": () => apiFault(api.advertise),
      "stalled-replication": () => stalledFault(connectivityOf(driver)),
      "overdue-changes": () => overdueFault(driver.agent.overdue(systemNow())),
      "quarantined-changes": () => quarantineFault(driver.database.quarantinedCount()),
    },
    log,
  });
  findings.watch("overloaded-host", () => overloadFault(driver.slowdown), OVERLOADED_AFTER_SECONDS);
  findings.watch("blocked-datagrams", () => datagramFault(connectivityOf(driver)), NO_DATAGRAMS_AFTER_SECONDS);
  return findings;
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
