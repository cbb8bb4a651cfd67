/** One agent: the production program with its own configuration, directory and address. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import type { OriginId } from "@patina/base";
import type { Role } from "@patina/security";
import { waitUntil } from "./wait-until.js";

const PROGRAMS: Readonly<Record<Role, string>> = {
  regional: fileURLToPath(new URL("bundle/main.js", import.meta.resolve("@patina/regional/package.json"))),
  global: fileURLToPath(new URL("bundle/main.js", import.meta.resolve("@patina/global/package.json"))),
};
const ASK_TIMEOUT_MS = 10_000;
const READY_WITHIN_MS = 60_000;
/** The unit of a process's CPU time in Linux. */
const TICK_MS = 10;

export interface MemberPlace {
  readonly name: string;
  readonly role: Role;
  readonly port: number;
  readonly dir: string;
  readonly api: string;
  /** The command prefix that runs a program where the member runs. */
  readonly within: readonly string[];
}

/** The versions that an agent holds, and the digest of its data. */
export interface Digest {
  readonly node: string;
  readonly digest: string;
  readonly holdings: Readonly<Record<OriginId, number>>;
  readonly gaps: number;
  readonly quarantined: number;
}

export interface KnownMember {
  readonly nodeId: string;
  readonly state: "alive" | "suspect" | "dead" | "left";
}

/** A line of the agent's log. */
export interface Logged {
  /** Unix ms, by the agent's own clock. */
  readonly time: number;
  readonly msg: string;
  readonly [field: string]: unknown;
}

export class Member {
  readonly name: string;
  readonly port: number;
  readonly dir: string;
  readonly client: PatinaClient;
  readonly #program: string;
  readonly #within: readonly string[];
  #env: Readonly<Record<string, string>> = {};
  #process: ChildProcess | undefined;
  #ended: Promise<number | null> = Promise.resolve(0);
  #node: string | undefined;

  constructor({ name, role, port, dir, api, within }: MemberPlace) {
    this.name = name;
    this.#program = PROGRAMS[role];
    this.port = port;
    this.dir = dir;
    this.client = new PatinaClient(api, { timeoutMs: ASK_TIMEOUT_MS });
    this.#within = within;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Applies from the next start on. */
  setEnvironment(env: Readonly<Record<string, string>>): void {
    this.#env = env;
  }

  start(): void {
    const log = openSync(this.#log, "a");
    const [command, ...args] = [...this.#within, process.execPath];
    const child = spawn(
      command,
      [...args, this.#program, "--config", join(this.dir, "agent.toml"), "--exit-with-parent"],
      {
        stdio: ["pipe", log, log],
        env: { ...process.env, ...this.#env },
      },
    );
    closeSync(log);
    this.#process = child;
    this.#ended = new Promise((resolve) => {
      child.once("exit", (status) => {
        this.#process = undefined;
        resolve(status);
      });
    });
  }

  /** Waits until the process has ended, and returns its exit status; null if a signal has ended it. */
  async ended(): Promise<number | null> {
    return this.#ended;
  }

  async ready(): Promise<void> {
    await waitUntil(`${this.name} is ready`, READY_WITHIN_MS, async () => {
      if (!this.isRunning) throw new Error(`${this.name} ended: ${this.lastLogLine()}`);
      const readiness = await this.client
        .request<{ ready: boolean }>("/readyz", { accept: [503] })
        .catch(() => undefined);
      return readiness?.ready === true;
    });
    this.#node ??= (await this.digest()).node;
  }

  /** Stops the agent in order. */
  async stop(): Promise<void> {
    await this.#end("SIGTERM");
  }

  /** Kills the agent, whatever it is doing. */
  async kill(): Promise<void> {
    await this.#end("SIGKILL");
  }

  /** Deletes everything on the agent's disk. The agent must not be running. */
  async loseDisk(): Promise<void> {
    const disk = join(this.dir, "disk");
    for (const name of await readdir(disk)) await rm(join(disk, name), { recursive: true });
  }

  /** Stops the process without closing its sockets. */
  pause(): void {
    this.#process?.kill("SIGSTOP");
  }

  resume(): void {
    this.#process?.kill("SIGCONT");
  }

  /** The node id, which is known after the first `ready`. */
  get node(): string {
    return this.#node ?? "";
  }

  async digest(): Promise<Digest> {
    return this.client.request<Digest>("/v1/digest");
  }

  async members(): Promise<readonly KnownMember[]> {
    return (await this.client.request<{ members: KnownMember[] }>("/v1/members")).members;
  }

  /** The sum of a metric over all its labels. */
  async metric(name: string, labels = ""): Promise<number> {
    const response = await fetch(`${this.client.url}/metrics`, { signal: AbortSignal.timeout(ASK_TIMEOUT_MS) });
    const lines = (await response.text())
      .split("\n")
      .filter((line) => /^[{ ]/.test(line.slice(name.length)) && line.startsWith(name));
    return lines.filter((line) => line.includes(labels)).reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  /** The JSON lines that the agent has logged since this time. */
  logged(sinceMs = 0): Logged[] {
    const lines = existsSync(this.#log) ? readFileSync(this.#log, "utf8").split("\n") : [];
    return lines
      .filter((line) => line.startsWith("{") && line.endsWith("}"))
      .map((line) => JSON.parse(line) as Logged)
      .filter(({ time }) => time >= sinceMs);
  }

  /** The CPU time that the agent has used so far. */
  cpuMs(): number {
    const stat = readFileSync(`/proc/${this.#process?.pid ?? "self"}/stat`, "utf8");
    const [user, system] = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .slice(11, 13);
    return (Number(user) + Number(system)) * TICK_MS;
  }

  /** The memory that the agent uses now. */
  rssBytes(): number {
    const status = readFileSync(`/proc/${this.#process?.pid ?? "self"}/status`, "utf8");
    return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) * 1024;
  }

  /** The last line of the log that is not JSON, which says why the agent exited. */
  lastLogLine(): string {
    const lines = existsSync(this.#log) ? readFileSync(this.#log, "utf8").trimEnd().split("\n") : [];
    return lines.filter((line) => !line.startsWith("{")).at(-2) ?? lines.at(-1) ?? "(nothing)";
  }

  get #log(): string {
    return join(this.dir, "agent.log");
  }

  async #end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#process?.kill(signal);
    await this.#ended;
  }
}
