/**
 * Runs the agents of one process. After a restore, it closes the agent, swaps the data directories, and starts the next
 * agent behind the same ports. All agents of a cluster do that together, so a fault would strike them all. If the new
 * database does not open, the next agent therefore serves the old one.
 */
import { join } from "node:path";
import { type Adopted, adoptStage, type Stage } from "@patina/backup";
import { AppError, asAppError, must } from "@patina/base";
import { DATABASE_FILE, withdrawStage } from "@patina/checkpoint";
import { DataDir } from "@patina/data-dir";
import { generationIn } from "@patina/database";
import { initialSwitchState, NO_RESTORE, pendingOf, type StartFacts, SWITCH_LIMITS } from "@patina/replication";
import { monotonicMs, systemNow } from "@patina/system";
import type { DaemonOptions, DaemonParts } from "../daemon-parts.ts";
import { Frontend } from "../listeners/frontend.ts";
import type { Timekeeper } from "../time/timekeeper.ts";
import { surviveClosedDatabases } from "./late-errors.ts";
import type { ProcessLink, Reopening } from "./process-link.ts";
import { assertStillWritable } from "./reopening-check.ts";
import { causeOf, type StoredRestore, storedRestoreOf, SwitchDriver } from "./switch-driver.ts";

export interface Stoppable {
  stop(): Promise<void>;
}

/** What a tier passes on to `Daemon.start`. */
export type Hosting = Required<Pick<DaemonOptions, "frontend" | "link" | "onFatal">>;

export interface Program {
  readonly nodeDir: string;
  /** Starts an agent with the loaded configuration. After an error, it has closed everything again. */
  readonly start: (hosting: Hosting) => Promise<Stoppable>;
}

/** An agent that takes longer to close has hung. The process then exits, and its next start restores the data. */
const CLOSE_WITHIN_MS = 30_000;

export class AgentProcess {
  readonly #program: Program;
  readonly #onFatal: Hosting["onFatal"];
  readonly #frontend = new Frontend();
  #time: Promise<Timekeeper> | undefined;
  /** Undefined between two agents. */
  #agent: Stoppable | undefined;
  #parts: DaemonParts | undefined;
  /** Undefined until the first agent has started. */
  #driver: SwitchDriver | undefined;
  /** What the first agent has found before that. */
  #readEarly: StoredRestore | undefined;
  #adoptedAtStart: { readonly quarantine: string | undefined; readonly restore: StoredRestore } | undefined;
  #hasClosedAgent = false;

  private constructor(program: Program, onFatal: Hosting["onFatal"]) {
    this.#program = program;
    this.#onFatal = onFatal;
  }

  static async start(program: Program, onFatal: Hosting["onFatal"]): Promise<AgentProcess> {
    const it = new AgentProcess(program, onFatal);
    const withdrawn = await it.#startFirst().catch(async (thrown: unknown) => {
      await it.#frontend.close();
      throw thrown;
    });
    const parts = must(it.#parts, "an agent");
    const { dataDir, database, generations } = parts;
    const facts = { self: dataDir.identity.nodeId, generation: database.cluster.generation, withdrawn };
    const state = initialSwitchState(facts, monotonicMs());
    const driver = new SwitchDriver(state, parts, {
      reopen: async (stage, restore) => it.#reopen(stage, restore),
      onDecided: (outlook, hasReopened) => {
        it.#frontend.follow(outlook);
        if (hasReopened) it.#frontend.resume();
      },
    });
    it.#driver = driver;
    driver.handle(it.#readEarly === undefined ? { kind: "tick" } : { kind: "read", restore: it.#readEarly });
    if (withdrawn !== undefined || generations?.fault !== undefined) await driver.untilKnownWhetherBehind();
    if (driver.state.stage.name !== "switching") it.#frontend.resume();
    return it;
  }

  async stop(): Promise<void> {
    await this.#driver?.close();
    await this.#frontend.close();
    await this.#agent?.stop();
  }

  /** Returns the restore that the start has applied, but has had to withdraw, if any. */
  async #startFirst(): Promise<StartFacts<StoredRestore>["withdrawn"]> {
    try {
      await this.#open(undefined);
      return undefined;
    } catch (thrown) {
      const { nodeDir } = this.#program;
      const { quarantine, restore } = this.#adoptedAtStart ?? {};
      const generation = quarantine && generationIn(join(quarantine, DATABASE_FILE));
      if (quarantine === undefined || restore === undefined || typeof generation !== "number") throw thrown;
      await withdrawStage(nodeDir, quarantine);
      await this.#open({ generation, outlook: { ...NO_RESTORE, isSwitching: true } });
      return { restore, cause: causeOf(thrown) };
    }
  }

  async #open(reopening: Reopening | undefined): Promise<void> {
    const driver = (): SwitchDriver => must(this.#driver, "a started agent");
    const link: ProcessLink = {
      reopening,
      keepTime: async (open) => (this.#time ??= open()),
      onAdopted: ({ quarantine }, current) =>
        (this.#adoptedAtStart = { quarantine, restore: storedRestoreOf(current) }),
      onAssembled: (parts) => (this.#parts = parts),
      onRestore: (current) => {
        const restore = storedRestoreOf(current);
        if (this.#driver === undefined) this.#readEarly = restore;
        else this.#driver.handle({ kind: "read", restore });
      },
      answerPoll: (generation) => this.#driver?.answerPoll(generation) ?? "starting",
      stage: async (plan) => driver().stage(plan),
      discardStage: (checkpoint) => driver().discardStage(checkpoint),
    };
    this.#agent = await this.#program.start({ frontend: this.#frontend, link, onFatal: this.#onFatal });
    this.#driver?.attach(must(this.#parts, "an agent"));
  }

  /** Resolves to the cause if the agent still has its old database. The process exits if neither database opens. */
  async #reopen(stage: Stage, restore: StoredRestore): Promise<string | undefined> {
    const driver = must(this.#driver, "a started agent");
    const { database, driver: replication, log, assertCouldReopen } = must(this.#parts, "an agent");
    const { nodeDir } = this.#program;
    const obstacle = await Promise.all([assertCouldReopen(), assertStillWritable(nodeDir)]).then(
      () => undefined,
      causeOf,
    );
    if (obstacle !== undefined) return obstacle;
    const { generation } = database.cluster;
    const wasCurrent = replication.replica.may("serve");
    const beganMs = monotonicMs();
    // The peers of a late agent may have written much since the checkpoint.
    const isLate = beganMs - (pendingOf(driver.state.stage)?.leftBehindMs ?? beganMs) >= SWITCH_LIMITS.settleMs;
    await this.#close(driver);
    const closedMs = monotonicMs();
    let adopted: Adopted | undefined;
    try {
      DataDir.assertUnused(nodeDir);
      const say = (message: string, details: object): void => log.warn(details, message);
      adopted = await adoptStage({ nodeDir, say, wallMs: () => systemNow().wallMs }, stage, restore.operatorRestore);
      const swappedMs = monotonicMs();
      const predecessor = { isCurrent: stage.isInitial && !isLate };
      const outlook = driver.outlookAfter(undefined);
      await this.#open({ generation: restore.generation, restored: adopted.restored, outlook, predecessor });
      const steps = { closeMs: closedMs - beganMs, swapMs: swappedMs - closedMs, openMs: monotonicMs() - swappedMs };
      const times = Object.fromEntries(Object.entries(steps).map(([step, ms]) => [step, Math.round(ms)]));
      log.warn({ generation: restore.generation, ...times }, "this agent has switched to the restored data");
      return undefined;
    } catch (err) {
      log.error({ err }, "cannot open the restored data, so this agent reopens its old data");
      const cause = causeOf(err);
      try {
        if (adopted?.quarantine !== undefined) await withdrawStage(nodeDir, adopted.quarantine);
        await this.#open({ generation, outlook: driver.outlookAfter(cause), predecessor: { isCurrent: wasCurrent } });
      } catch (thrown) {
        void driver.close();
        this.#onFatal(asAppError(thrown));
      }
      return cause;
    }
  }

  async #close(driver: SwitchDriver): Promise<void> {
    const { log } = must(this.#parts, "an agent");
    const hung = new AppError("generation-over", "the agent has not closed its database for a restore", {
      hint: "Start the agent again: it then restores the data.",
    });
    const timer = setTimeout(() => this.#onFatal(hung), CLOSE_WITHIN_MS);
    if (!this.#hasClosedAgent) surviveClosedDatabases(log);
    this.#hasClosedAgent = true;
    await this.#frontend.hold();
    driver.detach();
    await this.#agent?.stop().catch((err: unknown) => log.warn({ err }, "a part of the agent has failed to close"));
    this.#agent = undefined;
    clearTimeout(timer);
  }
}
