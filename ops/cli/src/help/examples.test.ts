/** Every command's help has examples, and the real parser accepts each of them. */
import type { Command } from "commander";
import { expect, test } from "vitest";
import { programFor } from "../program.ts";
import { parsed, wordsIn } from "../testing/idle-program.ts";
import { commandsIn, pathOf } from "./command-tree.ts";

function helpOf(command: Command): string {
  let text = "";
  command.configureOutput({ writeOut: (part) => void (text += part) }).outputHelp();
  return text;
}

const program = await programFor(undefined);

test.each(commandsIn(program).map((command) => [pathOf(command), command] as const))(
  "the help of %s has valid examples",
  async (path, command) => {
    const lines = /\nExamples:\n((?: {2}.+\n)+)/.exec(helpOf(command))?.[1]?.trimEnd().split("\n") ?? [];
    expect(lines).not.toEqual([]);
    for (const line of lines) {
      const words = wordsIn(line.replace(/^.*?patina /, "").replace(/( > |\) +#).*$/, ""));
      if (words.at(-1) === "--help") await expect(parsed(words)).rejects.toMatchObject({ exitCode: 0 });
      else {
        const { path: run, flags } = await parsed(words);
        expect(`${run} `, line).toContain(`${path} `);
        expect(flags["region"] === undefined || /--region|--global/.test(line), line).toBe(true);
      }
    }
  },
);

test("the help lists the commands in groups", () => {
  const help = helpOf(program);
  expect(help).toMatch(/\nTry Patina:\n {2}tour[^]*\nSee what runs where:\n {2}status[^]*\nGet help:\n/);
  expect(help).toMatch(/patina apps explain [^]*patina region undo /);
  expect(help).not.toMatch(/\nCommands:/);
});
