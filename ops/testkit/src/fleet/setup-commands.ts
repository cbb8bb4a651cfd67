/** Runs the commands that set a fleet up, and decides which of them need a process of their own. */
import type { ConditionsFile } from "../loopback/conditions-file.ts";
import { type Environment, outputOf, runPatina } from "../processes/commands.ts";
import { CHECKOUT, patinaCommand } from "../processes/programs.ts";
import { CommandThread } from "./command-thread.ts";
import type { Host } from "./host.ts";
import type { FleetOptions } from "./options.ts";

export class SetupCommands {
  readonly #thread = new CommandThread();
  readonly #conditions: ConditionsFile;
  readonly #alwaysSpawns: boolean;
  readonly #installed: string;
  #madeBy: string;

  constructor(conditions: ConditionsFile, options: FleetOptions) {
    this.#conditions = conditions;
    this.#alwaysSpawns = options.spawnSetup ?? false;
    this.#installed = options.installed ?? CHECKOUT;
    this.#madeBy = options.madeBy ?? this.#installed;
  }

  /** Replaces the workstation's `patina` with the installed release. */
  upgrade(): void {
    this.#madeBy = this.#installed;
  }

  /** Whether the workstation's release gives each cluster of a new fleet its own store. */
  async defaultsToClusterStores(): Promise<boolean> {
    return (
      this.#madeBy === CHECKOUT || (await this.onWorkstation(["fleet", "init", "--help"])).includes("--no-encrypt")
    );
  }

  /** Returns the command's output. Its clock is never ahead of the real time, by which TLS judges new certificates. */
  async onWorkstation(args: readonly string[]): Promise<string> {
    const env = { ...withoutPatinaVariables(), ...(this.#conditions.aheadMs < 0 ? this.#conditions.env : {}) };
    const release = this.#madeBy;
    return outputOf(this.#needsProcess(release) ? runPatina(args, env, release) : this.#thread.run(args, env));
  }

  async onHost(host: Host, args: readonly string[]): Promise<string> {
    const env = { ...withoutPatinaVariables(), ...host.env };
    const command = patinaCommand(this.#installed, ...args);
    return outputOf(this.#needsProcess(this.#installed, host) ? host.run(command, env) : this.#thread.run(args, env));
  }

  async close(): Promise<void> {
    await this.#thread.close();
  }

  /** The thread has only this checkout's code, the real time, and the test's view of the network. */
  #needsProcess(release: string, host?: Host): boolean {
    if (this.#alwaysSpawns || release !== CHECKOUT || this.#conditions.aheadMs !== 0) return true;
    if (host === undefined) return false;
    const { cuts, delays } = this.#conditions.current;
    return host.clockAheadMs !== 0 || host.within.length > 0 || host.ip in cuts || host.ip in delays;
  }
}

/** Unsets the variables with which whoever runs the tests may have selected a fleet or overridden a setting. */
function withoutPatinaVariables(): Environment {
  const names = Object.keys(process.env).filter((name) => name.startsWith("PATINA_"));
  return Object.fromEntries(names.map((name) => [name, undefined]));
}
