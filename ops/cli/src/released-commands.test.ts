/** Scripts for the last release keep working. The list has each command in the manual of 0.7.0, with its arguments and flags. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parsed, wordsIn } from "./testing/idle-program.ts";

const RELEASED = readFileSync(new URL("testing/released-commands.txt", import.meta.url), "utf8");

// A line is `COMMAND | REQUIRED WORDS | OPTIONAL FLAG | OPTIONAL FLAG …`.
test.each(RELEASED.trimEnd().split("\n"))("%s", async (line) => {
  const [command = "", required = "", ...optional] = line.split("|").map((part) => part.trim());
  for (const flag of ["", ...optional])
    expect((await parsed(wordsIn(`${command} ${required} ${flag}`))).path, flag).toBe(`patina ${command}`);
});
