/**
 * Implements `patina completion bash|zsh|fish`, which prints a tab-completion script for that shell. The script is
 * generated from the command definitions, and completes commands, flags and their allowed values.
 */
import { Argument, type Command } from "commander";
import { SCRIPTS } from "../completion/scripts.ts";
import { wordsOf } from "../completion/words.ts";

export function addCompletion(program: Command): void {
  program
    .command("completion")
    .addArgument(new Argument("<shell>", "your shell").choices(Object.keys(SCRIPTS)))
    .action((shell: keyof typeof SCRIPTS) => void process.stdout.write(SCRIPTS[shell](wordsOf(program))));
}
