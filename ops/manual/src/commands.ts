/** The page of commands, from the program that parses them. */
import { programFor } from "@patina/cli";
import type { Command } from "commander";
import { code, page, table } from "./markdown.ts";

type Row = readonly [term: string, meaning: string];

/** An option that so many commands have is explained only once. */
const SHARED_BY = 30;

export async function commandsPage(): Promise<string> {
  const program = await programFor(undefined);
  const all = program.commands.flatMap(treeOf);
  const uses = all.flatMap(optionsOf).map((row) => JSON.stringify(row));
  const shared = new Set(uses.filter((use) => uses.filter((other) => other === use).length >= SHARED_BY));
  const groups = new Set(program.commands.map((command) => command.helpGroup()));
  return page("Commands", "the descriptions and examples in ops/cli/src", [
    "Use this page to look up the arguments and options of any `patina` command. To see the same information in a " +
      "terminal, run `patina COMMAND --help`.",
    "[Installing](../operate/install.md#which-fleet-a-command-works-on) explains how a command chooses the fleet " +
      "that it works on, and [Errors](errors.md) lists the exit statuses.",
    "## Shared options",
    "Many commands accept the following options. Each command's section lists the shared options that apply to " +
      "it.",
    table(
      ["Option", "Meaning"],
      [...shared].map((row) => JSON.parse(row) as Row),
    ),
    ...[...groups].flatMap((group) => [
      `## ${group.replace(/:$/, "")}`,
      ...all.filter((command) => topOf(command).helpGroup() === group).flatMap((command) => blocksOf(command, shared)),
    ]),
  ]);
}

function blocksOf(command: Command, shared: ReadonlySet<string>): string[] {
  const help = command.createHelp();
  const isShared = (row: Row): boolean => shared.has(JSON.stringify(row));
  const ofArguments = help.visibleArguments(command).map((it): Row => [code(it.name()), help.argumentDescription(it)]);
  const rows = [...ofArguments, ...optionsOf(command).filter((row) => !isShared(row))];
  const others = optionsOf(command).flatMap((row) => (isShared(row) ? [row[0]] : []));
  const description = command.description().replace(/^./, (first) => first.toUpperCase());
  return [
    `### ${pathOf(command)}`,
    `${description}.`,
    code(help.commandUsage(command).replace(" [options]", "")),
    rows.length === 0 ? "" : table(["Argument or option", "Meaning"], rows),
    others.length === 0 ? "" : `Shared options: ${others.join(", ")}.`,
    command.commands.length > 0 ? "" : examplesOf(command),
  ];
}

function optionsOf(command: Command): Row[] {
  const help = command.createHelp();
  return command.options.map((it) => [
    code(it.flags),
    `${it.mandatory ? "required: " : ""}${help.optionDescription(it)}`,
  ]);
}

/** Commander has no way to read the text after a help, except to print it. */
function examplesOf(command: Command): string {
  let printed = "";
  command.configureOutput({ writeOut: (text) => void (printed += text) }).outputHelp();
  const lines = printed.split("\nExamples:\n")[1]?.match(/(?<=^ {2}).+/gm) ?? [];
  return lines.length === 0 ? "" : ["```sh", ...lines, "```"].join("\n");
}

const treeOf = (command: Command): Command[] => [command, ...command.commands.flatMap(treeOf)];

const topOf = (command: Command): Command => (command.parent?.parent ? topOf(command.parent) : command);

const pathOf = (command: Command): string =>
  command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
