/**
 * Builds the table of tab completions from the CLI's command definitions. It lists the words that a shell can offer at
 * each position of the command line, and `scripts.ts` embeds it in the completion scripts.
 */
import type { Command, Option } from "commander";
import { commandsIn, pathOf } from "../help/command-tree.ts";

/**
 * The completions for each position. A key is a command's path followed by one more word:
 *
 *   patina apps -              the command's flags. Every command has this key.
 *   patina apps 0              its subcommands, or the choices for the argument at this position
 *   patina status --output     the choices for a flag that takes a value. If there are none, the shell offers files.
 */
export type Words = ReadonlyMap<string, readonly string[]>;

export function wordsOf(program: Command): Words {
  const words = new Map<string, readonly string[]>();
  for (const command of commandsIn(program)) {
    const put = (last: string, offered: readonly string[]): unknown => words.set(`${pathOf(command)} ${last}`, offered);
    const options = optionsOf(command);
    put("-", [...options.flatMap(({ long }) => long ?? []), "--help"]);
    // In Commander, `required` means that the flag takes a value.
    for (const { short, long, required, argChoices = [] } of options)
      for (const flag of [short, long]) if (required && flag !== undefined) put(flag, argChoices);
    for (const [place, { argChoices }] of command.registeredArguments.entries())
      if (argChoices !== undefined) put(String(place), argChoices);
    const children = command.commands.map((child) => child.name());
    if (children.length > 0) put("0", children);
  }
  return words;
}

/** Returns a command's options. A command without any uses its parent's, unless the parent is `patina` itself. */
function optionsOf({ options, parent }: Command): readonly Option[] {
  return options.length === 0 && parent?.parent ? parent.options : options;
}
