/**
 * Provides helpers for walking the CLI's tree of Commander commands. The help examples, the "Did you mean" suggestions
 * and shell completion are all derived from that tree.
 */
import type { Command } from "commander";

/** Returns the command and all its descendants. */
export function commandsIn(command: Command): Command[] {
  return [command, ...command.commands.flatMap(commandsIn)];
}

/** Returns a command's full name, such as `patina region restore`. */
export function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}
