/**
 * Supervises the agents of the local fleet that `patina dev` runs, as systemd would on real hosts. Each agent is a
 * child process that logs to its own file, and is restarted if it exits without being told to.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync, statSync } from "node:fs";
import { PatinaClient } from "@patina/api/client";
import { AppError, messageOf, must } from "@patina/base";
import { API } from "@patina/contract";
import { PROGRAMS } from "@patina/provisioning";
import { YOUNG_HEAP_FLAG } from "@patina/system";
import type { Layout, PlacedAgent } from "./layout.ts";

const RESTART_AFTER_MS = 1000;
const READY_WITHIN_MS = 60_000;
const STOP_WITHIN_MS = 15_000;
const POLL_MS = 100;

type Wanted = "running" | "stopped";

interface Child {
  readonly agent: PlacedAgent;
  wanted: Wanted;
  process: ChildProcess | undefined;
  /** Why the process last exited on its own. */
  failure: string | undefined;
}

export class Supervisor {
  readonly #children: ReadonlyMap<string, Child>;
  #isStopping = false;
  #reportRestart: ((text: string) => void) | undefined;

  constructor({ agents }: Layout) {
    this.#children = new Map(
      agents.map((agent) => [agent.name, { agent, wanted: "stopped", process: undefined, failure: undefined }]),
    );
  }

  /** The wanted state and process of every agent. */
  states(): { name: string; cluster: string; wanted: Wanted; pid: number | null }[] {
    return [...this.#children.values()].map(({ agent, wanted, process }) => {
      return { name: agent.name, cluster: agent.cluster, wanted, pid: process?.pid ?? null };
    });
  }

  /** Starts reporting each agent that exits on its own, and again when that agent is ready. */
  reportRestarts(report: (text: string) => void): void {
    this.#reportRestart = report;
  }

  start(name: string): void {
    const child = this.#child(name);
    child.wanted = "running";
    if (child.process === undefined) this.#spawn(child);
  }

  /** Waits until every started agent is ready. If one exits instead, throws with the end of its log. */
  async waitUntilAllReady(onReady: (name: string) => void = () => undefined): Promise<void> {
    const waiting = [...this.#children.values()].filter(({ wanted }) => wanted === "running");
    await Promise.all(
      waiting.map(async (child) => {
        await this.#waitUntilReady(child);
        onReady(child.agent.name);
      }),
    );
  }

  /** Stops the agent and waits. It stays down until `start` is called. */
  async stop(name: string): Promise<void> {
    const child = this.#child(name);
    child.wanted = "stopped";
    await this.#terminate(child, "SIGTERM");
  }

  /** Kills the agent with SIGKILL. It stays down until `start` is called. */
  async kill(name: string): Promise<void> {
    const child = this.#child(name);
    child.wanted = "stopped";
    await this.#terminate(child, "SIGKILL");
  }

  /** Stops the regions first, so that their last changes still reach the global tier. */
  async stopAll(): Promise<void> {
    this.#isStopping = true;
    const names = (role: PlacedAgent["role"]): string[] =>
      [...this.#children.values()].filter(({ agent }) => agent.role === role).map(({ agent }) => agent.name);
    await Promise.all(names("regional").map((name) => this.stop(name)));
    await Promise.all(names("global").map((name) => this.stop(name)));
  }

  #child(name: string): Child {
    const child = this.#children.get(name);
    if (child !== undefined) return child;
    throw new AppError("fleet-unknown", `there is no agent ${name}`, {
      hint: `The agents are ${[...this.#children.keys()].join(", ")}.`,
    });
  }

  #spawn(child: Child): void {
    const { agent } = child;
    if (!existsSync(PROGRAMS[agent.role]))
      throw new AppError("internal", "the agents are not built", { hint: "npm run build" });
    const log = openSync(agent.log, "a");
    // The agent exits when its standard input closes, so it cannot outlive this process, even after a crash.
    const args = [YOUNG_HEAP_FLAG, PROGRAMS[agent.role], "--config", agent.config, "--exit-with-parent"];
    const started = spawn(process.execPath, args, {
      stdio: ["pipe", log, log],
      detached: true, // Keeps Ctrl-C from the agents: this process receives it and stops them in order.
    });
    closeSync(log);
    child.process = started;
    started.on("exit", (status, signal) => this.#onExit(child, signal ?? `status ${status}`));
  }

  #onExit(child: Child, cause: string): void {
    child.process = undefined;
    if (!this.#shouldRun(child)) return;
    const { name, log } = child.agent;
    child.failure = `${name} exited (${cause}): ${lastLines(log)}`;
    this.#reportRestart?.(`${name} exited (${cause}), and is being restarted`);
    setTimeout(() => {
      // During the pause, the agent may have been stopped, or started by hand.
      if (this.#shouldRun(child) && child.process === undefined) this.#restart(child);
    }, RESTART_AFTER_MS);
  }

  #shouldRun(child: Child): boolean {
    return child.wanted === "running" && !this.#isStopping;
  }

  #restart(child: Child): void {
    const { name, log } = child.agent;
    const report = this.#reportRestart;
    // An agent that has lost its data restores a backup at startup, and logs that. Only its new lines are searched.
    const logStart = existsSync(log) ? statSync(log).size : 0;
    this.#spawn(child);
    if (report === undefined) return;
    this.#waitUntilReady(child)
      .then(() => {
        const newLines = readFileSync(log).subarray(logStart).toString();
        report(`${name} is ready again${restoreNoteIn(newLines)}`);
      })
      .catch((thrown: unknown) => {
        if (this.#shouldRun(child)) report(messageOf(thrown));
      });
  }

  async #waitUntilReady(child: Child): Promise<void> {
    const client = new PatinaClient(child.agent.api, { timeoutMs: 1000 });
    // Forget earlier exits. The exit handler sets this again if the process dies during the wait.
    child.failure = undefined;
    for (let waitedMs = 0; waitedMs < READY_WITHIN_MS && child.wanted === "running"; waitedMs += POLL_MS) {
      if (child.failure !== undefined) throw new AppError("agent-unreachable", child.failure);
      const readiness = await client.call(API.getReadiness).catch(() => undefined);
      if (readiness?.ready === true) return;
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
    throw new AppError("agent-unreachable", `${child.agent.name} is not ready: ${lastLines(child.agent.log)}`);
  }

  async #terminate(child: Child, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const running = child.process;
    if (running === undefined) return;
    const exited = new Promise<void>((resolve) => running.once("exit", () => resolve()));
    running.kill(signal);
    const killTimer = setTimeout(() => running.kill("SIGKILL"), STOP_WITHIN_MS);
    await exited;
    clearTimeout(killTimer);
    // Assert that `#onExit`, whose listener was added first, has cleared the process. `must` throws on undefined.
    const isCleared = child.process === undefined;
    must(isCleared ? true : undefined, `${child.agent.name} has ended`);
  }
}

/** Returns a remark if the agent's log shows that it restored itself from a checkpoint, or "" otherwise. */
function restoreNoteIn(log: string): string {
  const line = log.split("\n").findLast((it) => it.includes("this node starts from a checkpoint"));
  const checkpoint = /"checkpoint":"([^"]+)"/.exec(line ?? "")?.[1];
  return checkpoint === undefined ? "" : `: it has restored itself from checkpoint ${checkpoint}`;
}

/** The last lines of an agent's log, which say why it exited. */
function lastLines(path: string): string {
  const lines = readFileSync(path, "utf8").trimEnd().split("\n");
  // Ordinary log lines are JSON, whereas a fatal error is printed as plain text.
  const plainLines = lines.slice(-6).filter((line) => !line.startsWith("{"));
  return plainLines.length > 0 ? plainLines.join("\n  ") : (lines.at(-1) ?? "(no output)");
}
