/**
 * Polls one agent after a restore's commit, and describes its progress through these states:
 *
 *   1. It is in an old generation. The command tells it to check the store.
 *   2. It downloads the checkpoint, and waits for its turn. The agents arrange the turns among themselves.
 *   3. It restarts, and does not respond meanwhile.
 *   4. It has the data, and is waiting for the other members.
 *   5. It is ready.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { type FleetAgent, isUnreachable } from "@patina/operator";
import type { Condition } from "./patience.ts";
import type { RestorePlan } from "./request.ts";
import { ANSWER_WITHIN_MS, describeAgent, triggerGenerationCheck } from "./running-agents.ts";

export interface Progress {
  readonly condition: Condition;
  /** Continues a sentence that begins with the agent's name. */
  readonly text: string;
  /** Set if the agent knows of a later restore. */
  readonly laterGeneration?: number;
}

/** A slower check of the store continues in the background, so that it does not hold up the polls of other agents. */
const CHECK_AWAITED_MS = 2000;
/** The findings with which an agent in an old generation says that it cannot switch. */
const STUCK_FINDINGS: readonly string[] = ["blocked-restore", "left-behind"];

const SILENT: Progress = { condition: "silent", text: "is restarting from the checkpoint" };
const UNANSWERED: Progress = { condition: "failing", text: "is waiting for its checkpoint store to respond" };
const STAGES = {
  downloading: "is downloading the checkpoint, and still serves lookups",
  waiting: "is waiting for its turn, and still serves lookups",
  settling: "has the data, and is waiting for the other agents and their writers",
} as const;

export class AgentPoller {
  readonly #agent: FleetAgent;
  readonly #restore: Pick<RestorePlan, "cluster" | "generation">;
  readonly #closed = new AbortController();
  #isTold = false;
  #isCheckOverdue = false;
  #check: Promise<number | AppError> | undefined;

  constructor(agent: FleetAgent, restore: Pick<RestorePlan, "cluster" | "generation">) {
    this.#agent = agent;
    this.#restore = restore;
  }

  /** Also prompts the agent to switch, if it has not begun to. */
  async poll(): Promise<Progress> {
    return this.#ask().catch((thrown: unknown) => progressAfter(asAppError(thrown)));
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  close(): void {
    this.#closed.abort();
  }

  async #ask(): Promise<Progress> {
    const { cluster, generation } = this.#restore;
    const running = await describeAgent(this.#agent, cluster);
    if (running === undefined) return SILENT;
    if (running.generation > generation) return this.#found(running.generation);
    const client = new PatinaClient(this.#agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { ready, restore: stage, findings = [] } = await client.call(API.getReadiness);
    if (running.generation < generation) {
      // Even a waiting agent is told once, because it may be waiting for an earlier restore.
      const isInLine = this.#isTold && (stage === "downloading" || stage === "waiting");
      const progress = isInLine ? progressing(STAGES[stage]) : await this.#tell();
      const finding = findings.find(({ name }) => STUCK_FINDINGS.includes(name));
      if (finding === undefined || progress.laterGeneration !== undefined) return progress;
      return { condition: "stuck", text: `reports ${finding.name}: ${finding.text}` };
    }
    if (stage !== undefined) return progressing(STAGES[stage]);
    if (ready) return { condition: "ready", text: "is ready" };
    return progressing("has the data, and is looking for the other members");
  }

  async #tell(): Promise<Progress> {
    this.#isTold = true;
    this.#check ??= triggerGenerationCheck(this.#agent, this.#closed.signal).catch(asAppError);
    const outcome = await Promise.race([this.#check, delay(CHECK_AWAITED_MS, undefined, { ref: false })]);
    const wasOverdue = this.#isCheckOverdue;
    this.#isCheckOverdue = outcome === undefined;
    if (outcome === undefined) return UNANSWERED;
    this.#check = undefined;
    if (!(outcome instanceof AppError)) return this.#found(outcome);
    // A check that has timed out must not make a responding agent look like a restarting one.
    return wasOverdue && isUnreachable(outcome) ? UNANSWERED : progressAfter(outcome);
  }

  #found(found: number): Progress {
    const { generation } = this.#restore;
    if (found >= generation)
      return { ...progressing(`has found generation ${found}`), ...(found > generation && { laterGeneration: found }) };
    const text = `finds no generation ${generation}: compare its checkpoint.store with this command's`;
    return { condition: "failing", text };
  }
}

function progressing(text: string): Progress {
  return { condition: "progressing", text };
}

function progressAfter(error: AppError): Progress {
  return isUnreachable(error) ? SILENT : { condition: "failing", text: `answers ${error.code}: ${error.message}` };
}
