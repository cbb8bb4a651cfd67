/** Scripts for earlier releases keep working. The lists have each command of 0.1.0, 0.3.0 and 0.6.0, with its arguments and flags. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parsed, wordsIn } from "./testing/idle-program.ts";

const RELEASED = ["released-commands.txt", "released-commands-0.3.0.txt", "released-commands-0.6.0.txt"]
  .map((name) => readFileSync(new URL(`../src/testing/${name}`, import.meta.url), "utf8"))
  .join("");

// A line is `COMMAND | REQUIRED WORDS | OPTIONAL FLAG | OPTIONAL FLAG …`.
test.each(RELEASED.trimEnd().split("\n"))("%s", async (line) => {
  const [command = "", required = "", ...optional] = line.split("|").map((part) => part.trim());
  for (const flag of ["", ...optional]) {
    const { path, args } = await parsed(wordsIn(`${command} ${required} ${flag}`));
    // The former subcommands of `switch` are its first argument.
    expect(path === "patina switch" && command !== "switch" ? `${path} ${String(args[0])}` : path, flag).toBe(
      `patina ${command}`,
    );
  }
});
