/** Types the commands of a page into bash, for pages with more than `patina`: other programs, pipes, files and variables. */
import { type Environment, outputOf, QUICK_START, type Started, startProgram } from "../processes/commands.ts";
import { PATINA } from "../processes/programs.ts";
import type { Runbook } from "./runbook.ts";

/** By a text of the page, such as an address or a placeholder, what stands for it here. */
type Replacements = Readonly<Record<string, string>>;

const START = ["set -e -o pipefail", 'patina() { "$TERMINAL_NODE" "$TERMINAL_PATINA" "$@"; }'];
const SETS_VARIABLES = /^(export )?\w+=\S*( \w+=\S*)*$/;

export class Terminal {
  readonly #page: Runbook;
  readonly #env: Environment;
  readonly #places: Replacements;
  /** Each command gets a shell of its own, which first runs these lines. */
  readonly #before = [...START, 'cd "$TERMINAL_DIR"'];

  constructor(page: Runbook, dir: string, places: Replacements, env: Environment = {}) {
    // They would lead to a fleet, a database or a proxy of whoever runs the tests.
    const inherited = Object.keys(process.env).filter((name) => /^(PATINA_|PG)|_proxy$/i.test(name));
    const own = { TERMINAL_NODE: process.execPath, TERMINAL_PATINA: PATINA, TERMINAL_DIR: dir, HOME: dir };
    this.#env = { ...Object.fromEntries(inherited.map((name) => [name, undefined])), ...QUICK_START, ...own, ...env };
    this.#page = page;
    this.#places = places;
  }

  /** Runs the page's next command, which must begin with `expected` and succeed, and returns its output. */
  async next(expected: string, replacements: Replacements = {}): Promise<string> {
    return this.prepare(expected, replacements)();
  }

  /** Like `next`, but returns a function that runs the command, so that a test can repeat it until the fleet has settled. */
  prepare(expected: string, replacements: Replacements = {}): () => Promise<string> {
    const command = this.#take(expected, replacements);
    return async () => this.#run(command);
  }

  async #run(command: string): Promise<string> {
    const { ended } = this.#start(command);
    const output = await outputOf(ended);
    this.#page.checkOutput(await ended);
    if (SETS_VARIABLES.test(command)) this.#before.push(command);
    return output;
  }

  /** Starts the page's next command, which is one program that runs until it is stopped. */
  follow(expected: string): Started {
    return this.#start(`exec ${this.#take(expected, {})}`);
  }

  #take(expected: string, replacements: Replacements): string {
    const pairs = Object.entries({ ...this.#places, ...replacements });
    return pairs.reduce((command, [text, here]) => command.replaceAll(text, () => here), this.#page.take(expected));
  }

  #start(command: string): Started {
    return startProgram("bash", ["-c", [...this.#before, command].join("\n")], this.#env, "");
  }
}
