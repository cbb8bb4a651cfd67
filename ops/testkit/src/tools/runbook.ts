/** Runs the commands of a runbook in their order, with values for its variables. */

import type { CommandResult } from "../processes/commands.ts";
import { type ManualCommand, manualCommands } from "./manual.ts";
import { firstMissingLine } from "./shown-output.ts";

const COMMAND = "patina ";

/** By name, the value of each variable. */
type Variables = Readonly<Record<string, string | readonly string[]>>;

export class Runbook {
  readonly #patina: (...args: string[]) => Promise<CommandResult>;
  readonly #commands: ManualCommand[];
  #taken: ManualCommand | undefined;

  /** `name` may also lead to another page or section, such as `../guide/use/tables`. Throws if it does not exist. */
  constructor(name: string, patina: (...args: string[]) => Promise<CommandResult>) {
    this.#commands = manualCommands(`../runbooks/${name}`);
    this.#patina = patina;
  }

  /** Commands that were not run yet. */
  get left(): readonly string[] {
    return this.#commands.map(({ command }) => command);
  }

  /**
   * Runs the next command, which must begin with `expected`, and returns its output. A variable may stand for several words.
   */
  async next(expected: string, variables: Variables = {}): Promise<string> {
    const { command, status, stdout, stderr } = await this.#run(expected, variables);
    if (status === 0) return stdout;
    throw new Error(`${command}: exit ${status}\n${stdout}${stderr}`);
  }

  /** Runs the next command, which must find a problem, and returns everything that it prints. */
  async nextFails(expected: string, variables: Variables = {}): Promise<string> {
    const { command, status, stdout, stderr } = await this.#run(expected, variables);
    if (status !== 0) return stdout + stderr;
    throw new Error(`${command}: no problem found\n${stdout}`);
  }

  /** Returns the next command, which must begin with `expected`, for the caller to run. */
  take(expected: string): string {
    this.#taken = this.#commands.shift();
    const command = this.#taken?.command ?? "nothing";
    if (!command.startsWith(expected)) throw new Error(`the runbook says ${command}, not ${expected}`);
    return command;
  }

  /** Skips the commands before the next one that begins with `expected`, or else all. Throws if that leaves output unchecked. */
  skipTo(expected?: string): void {
    const at = this.left.findIndex((command) => expected !== undefined && command.startsWith(expected));
    const skipped = this.#commands.splice(0, at === -1 ? Infinity : at);
    const unchecked = skipped.find(({ shown }) => shown !== undefined);
    if (unchecked !== undefined)
      throw new Error(`the page shows the output of ${unchecked.command}, which was not run`);
  }

  /** Throws if the page shows other output for the command that was taken last. */
  checkOutput({ stdout, stderr }: Pick<CommandResult, "stdout" | "stderr">): void {
    const { command, shown = "" } = this.#taken ?? {};
    // The order between the two streams is not known.
    if (firstMissingLine(shown, stderr + stdout) === undefined) return;
    const missing = firstMissingLine(shown, stdout + stderr);
    if (missing !== undefined)
      throw new Error(`the page shows "${missing}", but ${command} printed:\n${stdout}${stderr}`);
  }

  async #run(expected: string, variables: Variables): Promise<CommandResult & { readonly command: string }> {
    const command = this.take(COMMAND + expected);
    const words = command.slice(COMMAND.length).match(/"[^"]*"|\S+/g) ?? [];
    const args = words.flatMap((word): string[] => {
      const bare = word.replace(/^"|"$/g, "");
      const value = bare.startsWith("$") ? variables[bare.slice(1)] : bare;
      if (value === undefined) throw new Error(`nothing stands for ${bare}`);
      return typeof value === "string" ? [value] : [...value];
    });
    const result = await this.#patina(...args);
    this.checkOutput(result);
    return { command, ...result };
  }
}
