/** Scripts for the releases b09532c and b5eda3d keep working. The list has each of their commands, with its arguments and flags. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parsed, wordsIn } from "./testing/idle-program.js";

const RELEASED = readFileSync(new URL("../src/testing/released-commands.txt", import.meta.url), "utf8");

// A line is `COMMAND | REQUIRED WORDS | OPTIONAL FLAG | OPTIONAL FLAG …`.
test.each(RELEASED.trimEnd().split("\n"))("%s", async (line) => {
  const [command = "", required = "", ...optional] = line.split("|").map((part) => part.trim());
  for (const flag of ["", ...optional]) {
    const { path, args } = await parsed(wordsIn(`${command} ${required} ${flag}`));
    // The former subcommands of `switch` are its first argument.
    expect(path === "patina switch" ? `${path} ${String(args[0])}` : path, flag).toBe(`patina ${command}`);
  }
});
