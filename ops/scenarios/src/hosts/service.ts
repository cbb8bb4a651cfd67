/** Runs a unit of `infra/systemd` on a machine, as systemd does: its command, and a restart after a failure. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { must } from "@patina/base";
import type { Host } from "./host.js";

const ROOT = new URL("../../../../", import.meta.url);
/** `RestartSec` of the units. */
const RESTART_AFTER_MS = 1000;

export class Service {
  readonly #host: Host;
  readonly #command: readonly string[];
  readonly #env: Record<string, string> = {};
  #process: ChildProcess | undefined;
  #isWanted = false;

  constructor(host: Host, unit: string, instance: string) {
    const text = readFileSync(new URL(`infra/systemd/${unit}.service`, ROOT), "utf8");
    const command = must(/^ExecStart=(.*)$/m.exec(text)?.[1], "a command in the unit");
    const root = fileURLToPath(ROOT).replace(/\/$/, "");
    this.#host = host;
    this.#command = command
      .replaceAll("%i", instance)
      .replace("/usr/bin/node", process.execPath)
      .replaceAll("/opt/patina", root)
      .split(" ");
  }

  get pid(): number {
    return must(this.#process?.pid, "a process");
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Sets a variable of the unit's `EnvironmentFile`, which applies from the next start on. */
  setEnvironment(name: string, value: string): void {
    this.#env[name] = value;
  }

  start(): void {
    this.#isWanted = true;
    if (this.#process === undefined) this.#spawn();
  }

  /** Stops the agent in order. */
  async stop(): Promise<void> {
    await this.#end("SIGTERM");
  }

  /** The machine loses power: the agent ends at once, and does not start again. */
  async kill(): Promise<void> {
    await this.#end("SIGKILL");
  }

  #spawn(): void {
    const journal = openSync(this.#host.path("journal"), "a");
    const [program, ...args] = this.#host.command(...this.#command);
    const env = { PATH: process.env["PATH"], NODE_ENV: "production", ...this.#env };
    const child = spawn(program, args, { stdio: ["ignore", journal, journal], cwd: fileURLToPath(ROOT), env });
    closeSync(journal);
    child.once("exit", (status) => {
      this.#process = undefined;
      if (this.#isWanted && status !== 0) setTimeout(() => this.#isWanted && this.start(), RESTART_AFTER_MS);
    });
    this.#process = child;
  }

  async #end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#isWanted = false;
    const running = this.#process;
    if (running === undefined) return;
    const ended = new Promise<void>((resolve) => running.once("exit", () => resolve()));
    running.kill(signal);
    await ended;
  }
}
