/** Walks the commands of a program. */
import type { Command } from "commander";

/** The command and all below it, also hidden ones. */
export function commandsIn(command: Command): Command[] {
  return [command, ...command.commands.flatMap(commandsIn)];
}

/** The subcommands that the help lists, without `help` itself. */
export function listedIn(command: Command): Command[] {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands.filter((child) => visible.includes(child));
}

/** Such as `patina region restore`. */
export function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}
