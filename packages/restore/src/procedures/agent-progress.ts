/**
 * Polls one agent after a restore's commit, and describes its progress through these states:
 *
 *   1. It is in an old generation. The command tells it to check the store.
 *   2. It builds the new database, unless it has staged it.
 *   3. It has the data, and is ready.
 *
 * An agent of 0.7.0 also waits for its turn, does not respond while it restarts, and then waits for the other members.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { type FleetAgent, isUnreachable } from "@patina/operator";
import type { Condition } from "./patience.ts";
import type { RestorePlan } from "./request.ts";
import { ANSWER_WITHIN_MS, describeAgent, triggerGenerationCheck } from "./running-agents.ts";
import { isAboutToSwitch, restartsToRestore } from "./survey.ts";

export interface Progress {
  readonly condition: Condition;
  /** Continues a sentence that begins with the agent's name. */
  readonly text: string;
  /** Set if the agent knows of a later restore. */
  readonly laterGeneration?: number;
}

/** A slower check of the store continues in the background, so that the agent's findings are still read. */
const CHECK_AWAITED_MS = 2000;
/** The findings with which an agent in an old generation says that it cannot switch. */
const STUCK_FINDINGS: readonly string[] = ["blocked-restore", "left-behind"];

const SILENT: Progress = { condition: "silent", text: "does not respond" };
const RESTARTING: Progress = { condition: "restarting", text: "is restarting from the checkpoint" };
const UNANSWERED: Progress = { condition: "failing", text: "is waiting for its checkpoint store to respond" };
const STAGES = {
  downloading: "is switching to the restored data, and still serves lookups",
  waiting: "is waiting for its turn, and still serves lookups",
  settling: "has the data, and is waiting for the other agents and their writers",
} as const;

export class AgentPoller {
  readonly #agent: FleetAgent;
  readonly #restore: Pick<RestorePlan, "cluster" | "generation">;
  readonly #signal: AbortSignal;
  #mayRestart: boolean;
  #isTold = false;
  #hasFound = false;
  #isCheckOverdue = false;
  #check: Promise<number | AppError> | undefined;

  /** `mayRestart` applies until the agent has reported its release. */
  constructor(
    agent: FleetAgent,
    restore: Pick<RestorePlan, "cluster" | "generation">,
    mayRestart: boolean,
    signal: AbortSignal,
  ) {
    this.#agent = agent;
    this.#restore = restore;
    this.#mayRestart = mayRestart;
    this.#signal = signal;
  }

  /** Prompts the agent to read the restore. A later poll reports the response. */
  tell(): void {
    this.#isTold = true;
    this.#check ??= triggerGenerationCheck(this.#agent, this.#signal).catch(asAppError);
  }

  /** Also prompts the agent to switch, if it has not begun to. Never throws. */
  async poll(): Promise<Progress> {
    return this.#ask().catch((thrown: unknown) => this.#progressAfter(asAppError(thrown)));
  }

  get #silence(): Progress {
    return this.#mayRestart ? RESTARTING : SILENT;
  }

  async #ask(): Promise<Progress> {
    const { cluster, generation } = this.#restore;
    const options = { signal: this.#signal, timeoutMs: ANSWER_WITHIN_MS };
    const running = await describeAgent(this.#agent, cluster, options);
    if (running === undefined) return this.#silence;
    if (running.generation > generation) return this.#found(running.generation);
    const readiness = await new PatinaClient(this.#agent.api).call(API.getReadiness, options);
    const { ready, restore: stage, findings = [] } = readiness;
    this.#mayRestart = restartsToRestore(readiness);
    if (running.generation < generation) {
      // Even an agent that is about to switch is told once, because it may know only an earlier restore.
      // One that has found this restore and is settling has switched between the two requests.
      const isUnderWay = this.#isTold && stage !== undefined && (isAboutToSwitch(readiness) || this.#hasFound);
      const progress = isUnderWay ? progressing(STAGES[stage]) : await this.#tellAndWait();
      const finding = findings.find(({ name }) => STUCK_FINDINGS.includes(name));
      if (finding === undefined || progress.laterGeneration !== undefined) return progress;
      return { condition: "stuck", text: `reports ${finding.name}: ${finding.text}` };
    }
    // A settling agent accepts writes, unless it runs 0.7.0.
    if (stage !== undefined && (stage !== "settling" || this.#mayRestart)) return progressing(STAGES[stage]);
    if (ready) return { condition: "ready", text: "is ready" };
    return progressing("has the data, and is looking for the other members");
  }

  async #tellAndWait(): Promise<Progress> {
    this.tell();
    const outcome = await Promise.race([this.#check, delay(CHECK_AWAITED_MS, undefined, { ref: false })]);
    const wasOverdue = this.#isCheckOverdue;
    this.#isCheckOverdue = outcome === undefined;
    if (outcome === undefined) return UNANSWERED;
    this.#check = undefined;
    if (!(outcome instanceof AppError)) return this.#found(outcome);
    // A check that has timed out must not make a responding agent look like a restarting one.
    return wasOverdue && isUnreachable(outcome) ? UNANSWERED : this.#progressAfter(outcome);
  }

  #progressAfter(error: AppError): Progress {
    if (isUnreachable(error)) return this.#silence;
    return { condition: "failing", text: `answers ${error.code}: ${error.message}` };
  }

  #found(found: number): Progress {
    const { generation } = this.#restore;
    this.#hasFound = found >= generation;
    if (this.#hasFound)
      return { ...progressing(`has found generation ${found}`), ...(found > generation && { laterGeneration: found }) };
    const text = `finds no generation ${generation}: compare its checkpoint.store with this command's`;
    return { condition: "failing", text };
  }
}

function progressing(text: string): Progress {
  return { condition: "progressing", text };
}
