/**
 * Has the running agents build and open the new database beside their own before the commit, so that they can switch
 * as soon as they read the generation's record. A stage changes no data, and expires unless it is requested again.
 */
import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { asAppError, printable } from "@patina/base";
import { API, type Body } from "@patina/contract";
import { monotonicMs } from "@patina/system";
import { type AgentCheck, faultOf } from "./agent-checks.ts";
import { stagingLimitMs, type StageState, StagingWait } from "./patience.ts";
import type { RestoreCluster } from "./request.ts";
import { ANSWER_WITHIN_MS } from "./running-agents.ts";
import { restartsToRestore, type SurveyedAgent } from "./survey.ts";

type PlannedGeneration = Body<typeof API.stageRestore>;

/** The agent holds a request while it builds, so this pause only guards against one that answers at once. */
const ASK_AGAIN_MS = 50;
/** An agent soon lets another command replace a stage that is no longer requested, and later deletes it. */
const KEEP_EVERY_MS = 1000;
const JUDGE_EVERY_MS = 25;
const DISCARDED_WITHIN_MS = 2000;

interface Stage {
  readonly agent: SurveyedAgent;
  state: StageState;
  /** Undefined while the agent builds, and if it lacks the route. */
  check?: AgentCheck;
}

export class Staging {
  readonly #planned: PlannedGeneration;
  readonly #stages: readonly Stage[];
  readonly #say: RestoreCluster["say"];

  constructor(running: readonly SurveyedAgent[], planned: PlannedGeneration, say: RestoreCluster["say"]) {
    this.#planned = planned;
    this.#say = say;
    const able = running.filter(({ readiness }) => !restartsToRestore(readiness));
    this.#stages = able.map((agent) => ({ agent, state: "building" }));
  }

  /** Returns a verdict for each agent that can stage. `bytes` is the size of the new database. */
  async build(bytes: number): Promise<AgentCheck[]> {
    if (this.#stages.length === 0) return [];
    this.#say("the agents are preparing the new database, and still serve the present data");
    const ended = new AbortController();
    setMaxListeners(0, ended.signal);
    const wait = new StagingWait(bytes, monotonicMs());
    const requests = this.#stages.map(async (stage) => this.#keepRequesting(stage, ended.signal));
    const judge = () =>
      wait.judge(
        this.#stages.map(({ state }) => state),
        monotonicMs(),
      );
    let outcome = judge();
    for (; outcome === "wait"; outcome = judge()) await delay(JUDGE_EVERY_MS);
    ended.abort();
    await Promise.all(requests);

    const seconds = Math.round(stagingLimitMs(bytes) / 1000);
    return this.#stages.flatMap(({ agent, state, check }): AgentCheck[] => {
      if (state !== "building") return check === undefined ? [] : [check];
      const isOverdue = outcome === "overdue";
      const message = `it has not prepared the new database ${isOverdue ? `within ${seconds} s` : "as fast as its peers"}`;
      const faults = [faultOf(agent, { code: "not-ready", message })];
      return [{ agent, verdict: isOverdue ? "unable" : "unknown", faults }];
    });
  }

  /** Never throws, because a stage that is left behind expires. */
  async discard(): Promise<void> {
    const options = { path: { checkpoint: this.#planned.checkpoint }, timeoutMs: DISCARDED_WITHIN_MS };
    await Promise.allSettled(
      this.#stages.map(async ({ agent }) => new PatinaClient(agent.api).call(API.discardRestoreStage, options)),
    );
  }

  async #keepRequesting(stage: Stage, signal: AbortSignal): Promise<void> {
    for (;;) {
      const found = await requestStage(stage.agent, this.#planned, signal);
      if (signal.aborted) return;
      if (found.state === "ready" && stage.state !== "ready")
        this.#say(printable(`${stage.agent.name} has prepared the new database`));
      Object.assign(stage, found);
      // An agent that has not responded is not waited for, but may still be ready before its peers are.
      if (found.state === "out" && found.check?.verdict !== "unknown") return;
      await delay(found.state === "building" ? ASK_AGAIN_MS : KEEP_EVERY_MS, undefined, { signal }).catch(
        () => undefined,
      );
    }
  }
}

async function requestStage(
  agent: SurveyedAgent,
  body: PlannedGeneration,
  signal: AbortSignal,
): Promise<Omit<Stage, "agent">> {
  try {
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const answer = await client.callIfRouteExists(API.stageRestore, { body, signal });
    if (answer === undefined) return { state: "out" };
    if (answer.state === "building") return { state: "building" };
    if (answer.state === "ready") return { state: "ready", check: { agent, verdict: "able" } };
    const error = answer.error ?? { code: "internal", message: "its log has the reason" };
    return { state: "out", check: { agent, verdict: "unable", faults: [faultOf(agent, error)] } };
  } catch (thrown) {
    return { state: "out", check: { agent, verdict: "unknown", faults: [faultOf(agent, asAppError(thrown))] } };
  }
}
