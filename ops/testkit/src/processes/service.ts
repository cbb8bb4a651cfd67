/** The process of an agent, run as the units of `infra/systemd` run it. Tests, scenarios and benchmarks all start agents here. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { must } from "@patina/base";
import { type Environment, QUICK_START } from "./commands.ts";
import type { CommandLine } from "./programs.ts";

/** `RestartSec` of the units. */
export const RESTART_AFTER_MS = 1000;
/** `TimeoutStopSec` of the units. */
const STOP_WITHIN_MS = 30_000;
/** The unit of a process's CPU time in Linux. */
const TICK_MS = 10;
const LAST_LINES = 6;

export interface ServiceOptions {
  readonly name: string;
  readonly command: CommandLine;
  /** A prefix for every command, which runs it on a host. */
  readonly within?: readonly string[];
  /** The file for everything that it prints. */
  readonly log: string;
  readonly env?: Environment;
  /** For its standard input, which stays open otherwise. */
  readonly input?: string;
  /** Whether it starts again after a failure. Default: true. */
  readonly restarts?: boolean;
}

/** A line of the log. */
export interface Logged {
  /** Unix ms, by the agent's own clock. */
  readonly time: number;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** A frozen agent would not notice the end of this process. */
const children = new Set<ChildProcess>();
process.once("exit", () => children.forEach((child) => child.kill("SIGKILL")));

/** Runs a command in a new process group. Node can create one only together with a new session. */
const IN_NEW_GROUP = ["perl", "-e", "setpgrp; exec @ARGV or die $!", "--"];
let doHostsShareSession = false;

/**
 * Starts all further programs of hosts in this process's session. Linux divides busy cores equally among sessions, and
 * applies priorities only within each. With separate sessions, one host's low-priority checkpoint therefore takes CPU
 * time from the other hosts' lookups, which it could not do on real hosts.
 */
export function scheduleHostsTogether(): void {
  doHostsShareSession = true;
}

function killGroup(leader: number): void {
  try {
    process.kill(-leader, "SIGKILL");
  } catch (thrown) {
    // The group may have ended just before its leader's `exit` event.
    if (!(thrown instanceof Error && "code" in thrown && thrown.code === "ESRCH")) throw thrown;
  }
}

export class Service {
  readonly name: string;
  /** The command and the environment of the next start. */
  command: CommandLine;
  env: Environment;
  /** What it printed last, for each time that it has failed without being stopped or killed here. */
  readonly failures: string[] = [];
  readonly #options: ServiceOptions;
  #child: ChildProcess | undefined;
  #ended: Promise<number | null> = Promise.resolve(0);
  #restart: NodeJS.Timeout | undefined;
  #isWanted = false;

  constructor(options: ServiceOptions) {
    this.#options = options;
    this.name = options.name;
    this.command = options.command;
    this.env = options.env ?? {};
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** True while it runs, or is about to start again. */
  get isWanted(): boolean {
    return this.#isWanted;
  }

  get pid(): number {
    return must(this.#child?.pid, `a process of ${this.name}`);
  }

  /** Starts the process unless it runs, and does not wait for it. */
  launch(): void {
    clearTimeout(this.#restart);
    this.#isWanted = true;
    if (this.#child !== undefined) return;
    const log = openSync(this.#options.log, "a");
    const { within = [] } = this.#options;
    const sharesSession = doHostsShareSession && within.length > 0;
    const [program = "", ...args] = [...(sharesSession ? IN_NEW_GROUP : []), ...within, ...this.command];
    const env = { ...process.env, ...QUICK_START, NODE_ENV: "production", ...this.env };
    // In a session of its own, as in a unit, its background threads yield only to its own threads, and not to every busy program.
    const child = spawn(program, args, { stdio: ["pipe", log, log], env, detached: !sharesSession });
    closeSync(log);
    if (this.#options.input !== undefined) child.stdin?.end(this.#options.input);
    children.add(child);
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      child.once("exit", (status) => {
        children.delete(child);
        this.#onExit(status);
        resolve(status);
      });
    });
  }

  /** Waits until the process has ended, and returns its exit status; null if a signal has ended it. */
  async ended(): Promise<number | null> {
    return this.#ended;
  }

  /** Stops it in order. It stays down. */
  async stop(): Promise<void> {
    const late = setTimeout(() => this.#child?.kill("SIGKILL"), STOP_WITHIN_MS);
    this.thaw();
    await this.#end("SIGTERM");
    clearTimeout(late);
  }

  /** Ends it with SIGKILL, and its child processes too, as a unit does. It stays down. */
  async kill(): Promise<void> {
    if (this.#child?.pid !== undefined) killGroup(this.#child.pid);
    await this.#end("SIGKILL");
  }

  /** Ends it with SIGKILL, which counts as a failure: it starts again by itself. */
  async crash(): Promise<void> {
    this.#child?.kill("SIGKILL");
    await this.#ended;
  }

  /** Halts the process without closing its sockets. */
  freeze(): void {
    this.#child?.kill("SIGSTOP");
  }

  thaw(): void {
    this.#child?.kill("SIGCONT");
  }

  /** Everything that it has printed, over all its starts. */
  log(): string {
    return existsSync(this.#options.log) ? readFileSync(this.#options.log, "utf8") : "";
  }

  /** The JSON lines that it has logged since this time. */
  logged(sinceMs = 0): Logged[] {
    const lines = this.log()
      .split("\n")
      .filter((line) => line.startsWith("{") && line.endsWith("}"));
    return lines.map((line) => JSON.parse(line) as Logged).filter(({ time }) => time >= sinceMs);
  }

  /** The end of the log. An agent says why it exits in lines that are not JSON. */
  lastWords(): string {
    const lines = this.log().trimEnd().split("\n").slice(-LAST_LINES);
    const plain = lines.filter((line) => !line.startsWith("{"));
    return (plain.length > 0 ? plain : lines.slice(-1)).join("\n");
  }

  /** The CPU time that the process has used so far. */
  cpuMs(): number {
    const stat = readFileSync(`/proc/${this.pid}/stat`, "utf8");
    const [user, system] = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .slice(11, 13);
    return (Number(user) + Number(system)) * TICK_MS;
  }

  /** The memory that the process uses now. */
  rssBytes(): number {
    const status = readFileSync(`/proc/${this.pid}/status`, "utf8");
    return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) * 1024;
  }

  #onExit(status: number | null): void {
    this.#child = undefined;
    const hasFailed = this.#isWanted && status !== 0;
    if (hasFailed) this.failures.push(this.lastWords());
    this.#isWanted = hasFailed && this.#options.restarts !== false;
    if (this.#isWanted) this.#restart = setTimeout(() => this.launch(), RESTART_AFTER_MS);
  }

  async #end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#isWanted = false;
    clearTimeout(this.#restart);
    this.#child?.kill(signal);
    await this.#ended;
  }
}
