/**
 * Moves a cluster's agents to the restored data, at the end of an operator's restore. By then, the restore has recorded
 * a new generation (the numbered period between two restores) in the object store. This file polls each agent, and
 * prints its progress.
 */
import { setMaxListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { printable } from "@patina/base";
import { agentsOfCluster, type FleetAgent } from "@patina/operator";
import { monotonicMs } from "@patina/system";
import { AgentPoller, type Progress } from "./agent-progress.ts";
import { quarantinedDataDirOf } from "./local-agents.ts";
import type { OvertakingWatch } from "./overtaken.ts";
import { Patience } from "./patience.ts";
import type { RestoreCluster, RestorePlan, RestoredAgent } from "./request.ts";
import { restartsToRestore, RETURNED_WITHIN_MS, type Survey } from "./survey.ts";

const POLL_MS_MIN = 100;
/** Lengthens the pause between two polls of an agent in a large cluster. */
const POLLS_PER_SECOND_MAX = 200;
/** Each poll of an agent in trouble may cost a request to the store. */
const TROUBLED_POLL_MS = 250;
const JUDGE_EVERY_MS = 25;
const UNREACHABLE = "is unreachable; it restores itself when it starts";

interface Followed {
  readonly agent: FleetAgent;
  readonly poller: AgentPoller;
  /** Only agents that are known to be running are waited for. Any other agent is added as soon as it responds. */
  isAwaited: boolean;
  progress?: Progress;
}

/**
 * Tells every reachable agent about the new generation as soon as it is constructed, including any that appears later.
 * Each agent is polled on its own, so that a dead host does not delay the news of the others.
 */
export class AgentFollower {
  readonly #plan: RestorePlan;
  readonly #say: RestoreCluster["say"];
  readonly #followed: readonly Followed[];
  readonly #patience: Patience;
  readonly #closed = new AbortController();
  readonly #beganMs = monotonicMs();

  constructor({ fleet, cluster, isAtOnce, say }: RestoreCluster, plan: RestorePlan, { running }: Survey) {
    this.#plan = plan;
    this.#say = say;
    setMaxListeners(0, this.#closed.signal);
    this.#patience = new Patience(plan, this.#beganMs);
    if (isAtOnce === true && plan.switching?.inTurns === true)
      say("--at-once has no effect, because the earlier run has already committed the restore");
    const listed = agentsOfCluster(fleet, cluster);
    // Include the agents that were running when the plan was made, because their peers may not list them while they
    // switch.
    const unlisted = plan.running.filter((api) => listed.every((agent) => agent.api !== api));
    const agents: FleetAgent[] = [...listed, ...unlisted.map((api) => ({ name: new URL(api).host, api }))];
    this.#followed = agents.map((agent) => {
      const surveyed = running.find(({ api }) => api === agent.api);
      const mayRestart = surveyed === undefined || restartsToRestore(surveyed.readiness);
      const poller = new AgentPoller(agent, plan, mayRestart, this.#closed.signal);
      if (surveyed !== undefined && surveyed.generation < plan.generation) poller.tell();
      return { agent, poller, isAwaited: surveyed !== undefined || plan.running.includes(agent.api) };
    });
    for (const followed of this.#followed) void this.#follow(followed);
  }

  /**
   * Waits until each agent is ready in the new generation, or is not worth waiting for. `launched` has the URLs of
   * agents that have just been started. Throws `checkpoint-conflict` if a later restore overtakes this one.
   */
  async outcome(launched: readonly string[], watch: OvertakingWatch): Promise<RestoredAgent[]> {
    for (const followed of this.#followed) {
      if (followed.isAwaited || !launched.includes(followed.agent.api)) continue;
      followed.isAwaited = true;
      this.#patience.observe(followed.agent.api, "restarting", monotonicMs());
    }
    for (; ; await delay(JUDGE_EVERY_MS)) {
      await watch.poll(Math.max(0, ...this.#followed.map(({ progress }) => progress?.laterGeneration ?? 0)));
      const mayHaveReturned = monotonicMs() - this.#beganMs < RETURNED_WITHIN_MS;
      const awaitsFirstPoll = this.#followed.some(
        (it) => it.progress === undefined && (it.isAwaited || mayHaveReturned),
      );
      if (!awaitsFirstPoll && this.#patience.isOver) break;
    }
    for (const { agent, isAwaited } of this.#followed)
      if (!isAwaited) this.#say(printable(`${agent.name} ${UNREACHABLE}`));
    return this.#followed.map((it) => ({
      agent: it.agent.name,
      ...outcomeOf(it),
      quarantine: quarantinedDataDirOf(it.agent, this.#plan.generation), // Where the agent's replaced data is kept.
    }));
  }

  close(): void {
    this.#closed.abort();
  }

  async #follow(followed: Followed): Promise<void> {
    const { signal } = this.#closed;
    const pollMs = Math.max(POLL_MS_MIN, (1000 * this.#followed.length) / POLLS_PER_SECOND_MAX);
    for (;;) {
      const askedMs = monotonicMs();
      const progress = await followed.poller.poll();
      if (signal.aborted) return;
      this.#record(followed, progress, askedMs);
      if (progress.condition === "ready") return;
      const pauseMs = progress.condition === "progressing" ? pollMs : Math.max(pollMs, TROUBLED_POLL_MS);
      await delay(pauseMs, undefined, { signal }).catch(() => undefined);
    }
  }

  #record(followed: Followed, progress: Progress, askedMs: number): void {
    followed.isAwaited ||= isResponding(progress);
    if (followed.isAwaited) {
      this.#patience.observe(followed.agent.api, progress.condition, askedMs);
      // A finding's text may change with every attempt, and the result quotes the last one.
      const isStillStuck = progress.condition === "stuck" && followed.progress?.condition === "stuck";
      if (followed.progress?.text !== progress.text && !isStillStuck)
        this.#say(printable(`${followed.agent.name} ${progress.text}`));
    }
    followed.progress = progress;
  }
}

function isResponding({ condition }: Progress): boolean {
  return condition !== "silent" && condition !== "restarting";
}

function outcomeOf({ isAwaited, progress }: Followed): Pick<RestoredAgent, "state" | "reason"> {
  if (!isAwaited || progress === undefined) return { state: "unreachable" };
  if (progress.condition === "ready") return { state: "begun anew" };
  return { state: "not back", reason: isResponding(progress) ? progress.text : "does not respond" };
}
