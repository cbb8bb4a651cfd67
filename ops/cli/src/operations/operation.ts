/**
 * Connects commands to the audit log that `patina events` shows. `withAuditLogging` tags all of a command's requests
 * with one operation id, the user and the `--reason`, so that agents can record them together. `CommandAuditEvent` is
 * for work that the command performs itself, such as pruning a store, whose start and outcome it has to report to an
 * agent.
 */
import { hostname, userInfo } from "node:os";
import { PatinaClient, useOperation } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { API, type ReportedAction } from "@patina/contract";
import { agentsOfCluster, type Fleet, GLOBAL_CLUSTER } from "@patina/operator";
import { newDbId } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.ts";
import { note } from "../output.ts";
import { setInterruptMessage } from "./interruption.ts";

/** Agents truncate longer reasons anyway, and would reject a request with a huge header. */
const REASON_CHARS_MAX = 300;
/** Up to this many agents are contacted at once, and the first to respond records the event. */
const CONTACTED_AGENTS_MAX = 5;
const TIMEOUT_MS = 3000;

export interface OperationFlags {
  readonly reason?: string;
}

/** Declares a command as one that appears in the audit log, and adds `--reason`. */
export function withAuditLogging(command: Command): Command {
  return command
    .addOption(
      new Option("--reason <text>", "the reason for this operation, which `patina events` shows").env("PATINA_REASON"),
    )
    .hook("preAction", (_, acting) => {
      const reason = acting.optsWithGlobals<OperationFlags>().reason?.slice(0, REASON_CHARS_MAX);
      useOperation({ id: newDbId(), user: userAtHost(), ...(reason === undefined ? {} : { reason }) });
    });
}

/**
 * Returns `user@host`. Operators often share the fleet's certificate, so this may be all that tells them apart in the
 * log.
 */
export function userAtHost(): string {
  try {
    return `${process.env["SUDO_USER"] ?? userInfo().username}@${hostname()}`;
  } catch {
    return hostname(); // A container's user may have no name.
  }
}

interface EventOutcome {
  readonly outcome: "done" | "failed" | "interrupted";
  readonly detail?: string;
}

/** An audit event whose outcome only the command knows. A failure to record the event never stops the work. */
export class CommandAuditEvent {
  readonly #apis: readonly string[];
  readonly #event: { readonly action: ReportedAction; readonly subject: string };
  /** The agent that records the event. It is undefined before `begin`, and if no agent has responded. */
  #agent: PatinaClient | undefined;

  constructor(fleet: Fleet, cluster: string, action: ReportedAction, subject: string) {
    // Without routers, the workers record what concerns the whole fleet.
    const isWithoutRouters = cluster === GLOBAL_CLUSTER && fleet.global.length === 0;
    const agents = isWithoutRouters ? Object.values(fleet.regions).flat() : agentsOfCluster(fleet, cluster);
    this.#apis = agents.map(({ api }) => api);
    this.#event = { action, subject };
  }

  /**
   * Records the start of the event. Call it before the first change. `ifInterrupted` is printed on Ctrl-C, and
   * describes the state that is left behind.
   */
  async begin(ifInterrupted: string): Promise<void> {
    const agentFound = new AbortController();
    const livenessProbes = this.#apis.slice(0, CONTACTED_AGENTS_MAX).map(async (api) => {
      const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
      await client.call(API.getLiveness, { signal: agentFound.signal });
      return client;
    });
    this.#agent = await Promise.any(livenessProbes).catch(() => undefined); // A cluster that is down keeps no record.
    agentFound.abort();
    await this.#report({});
    setInterruptMessage(ifInterrupted, async () => this.#report({ outcome: "interrupted" }));
  }

  /** Runs `work`, and records its outcome if `begin` has been called by then. */
  async runAndRecordOutcome<T>(
    work: () => Promise<T>,
    outcomeOf: (result: T) => EventOutcome = () => ({ outcome: "done" }),
  ): Promise<T> {
    const result = await work().catch(async (thrown: unknown) => {
      await this.#report({ outcome: "failed", detail: messageOf(thrown) });
      throw thrown;
    });
    await this.#report(outcomeOf(result));
    return result;
  }

  /** Reports the event's outcome, or its start if `end` is empty. */
  async #report(end: Partial<EventOutcome>): Promise<void> {
    await this.#agent
      ?.call(API.reportEvent, { body: { ...this.#event, ...end } })
      .catch((thrown: unknown) => note(pc.dim(`\`patina events\` may not show this operation: ${messageOf(thrown)}`)));
  }
}
