/** Lists the words that a shell may offer at each place of the command line. */
import type { Command, Option } from "commander";
import { commandsIn, listedIn, pathOf } from "../help/command-tree.js";

/**
 * The keys are a command's path with one more word:
 *
 *   patina apps -              its flags. Every command has this key
 *   patina apps 0              its subcommands, or the choices of the argument at this place
 *   patina status --output     the choices of a flag that takes a value. Without any, the shell offers files
 */
export type Words = ReadonlyMap<string, readonly string[]>;

export function wordsOf(program: Command): Words {
  const words = new Map<string, readonly string[]>();
  for (const command of commandsIn(program)) {
    const put = (last: string, offered: readonly string[]): unknown => words.set(`${pathOf(command)} ${last}`, offered);
    const options = optionsOf(command);
    put("-", [...options.flatMap(({ long, hidden }) => (hidden ? [] : (long ?? []))), "--help"]);
    for (const { short, long, required, argChoices = [] } of options)
      for (const flag of [short, long]) if (required && flag !== undefined) put(flag, argChoices);
    for (const [place, { argChoices }] of command.registeredArguments.entries())
      if (argChoices !== undefined) put(String(place), argChoices);
    const children = listedIn(command).map((child) => child.name());
    if (children.length > 0) put("0", children);
  }
  return words;
}

/** A subcommand also takes the flags of its parent, as `members evict` does. */
function optionsOf({ options, parent }: Command): readonly Option[] {
  return options.length === 0 && parent?.parent ? parent.options : options;
}
