/** Which commands a command line loads. Only a loaded command has flags, arguments or subcommands. */
import { expect, test } from "vitest";
import { decidingWord } from "./commands.ts";
import { programFor } from "./program.ts";
import { wordsIn } from "./testing/idle-program.ts";

const whole = await programFor(undefined);

test.each<[string, string[]]>([
  ["", []],
  ["--version", []],
  ["-V", []],
  ["--help", []],
  ["-h", []],
  ["help", []],
  ["help status", ["status"]],
  ["status --help", ["status"]],
])("`patina %s` loads the commands %j", async (line, names) => {
  const { commands } = await programFor(decidingWord(wordsIn(line)));
  const loaded = commands.filter((it) => it.options.length + it.registeredArguments.length + it.commands.length > 0);
  expect(loaded.map((it) => it.name())).toEqual(names);
});

test("the first help is the same as if all commands were loaded", async () => {
  expect((await programFor("--help")).helpInformation()).toBe(whole.helpInformation());
});
