/** The real command line without its actions: it parses and validates arguments, but does no work. */
import type { OptionValues } from "commander";
import { commandsIn, pathOf } from "../help/command-tree.ts";
import { programFor } from "../program.ts";

export interface Parsed {
  /** Such as `patina region restore`. */
  readonly path: string;
  readonly args: readonly unknown[];
  readonly flags: OptionValues;
  /** Its `--region` has no default, so its action refuses to run without a cluster. */
  readonly needsCluster: boolean;
}

/** Loads the commands as `patina` does, by the first word. Throws a usage error. */
export async function parsed(words: readonly string[]): Promise<Parsed> {
  const program = await programFor(words[0]);
  let found: Parsed | undefined;
  for (const command of commandsIn(program)) {
    const silent = (): void => undefined;
    command.configureOutput({ writeErr: silent, writeOut: silent, outputError: silent }).action(() => {
      const needsCluster = command.options.some(({ description }) => description === "the region to work on");
      found = { needsCluster, path: pathOf(command), args: command.processedArgs, flags: command.optsWithGlobals() };
    });
  }
  await program.parseAsync(words, { from: "user" });
  if (found === undefined) throw new Error(`no command has run for: ${words.join(" ")}`);
  return found;
}

/** Splits a command line as a shell does, and removes the quotes. */
export function wordsIn(line: string): string[] {
  return (line.match(/"[^"]*"|'[^']*'|[^\s"']+/g) ?? []).map((word) => word.replace(/^["']|["']$/g, ""));
}
