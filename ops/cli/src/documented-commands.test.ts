/** Parses every `npx patina …` of the README, guides and runbooks with the real command line. */
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { describe, expect, test } from "vitest";
import { commandsFor } from "./commands.js";

const ROOT = new URL("../../../", import.meta.url);
const PARTS = ["", "use/", "operate/", "integrate/", "contributing/"].map((part) => `ops/guide/${part}`);
const FOLDERS = ["./", ...PARTS, "ops/runbooks/"];

/** Returns the arguments after `npx patina` in a line, without quotes, a trailing comment or a redirection. */
function typed(line: string): string[] | undefined {
  const command = /(?:\bnpx |^ *)patina (.*)$/.exec(line)?.[1]?.replace(/[ ](#|\| deliver|> \w+$).*$/, "");
  return command
    ?.replace("$GENERATION", "2")
    .match(/"[^"]*"|'[^']*'|[^\s"']+/g)
    ?.map((word) => word.replace(/^["']|["']$/g, ""));
}

/** Returns every command in a page's fenced blocks, with its location. */
function commandsOf(page: string): [where: string, words: string[]][] {
  let fenced = false;
  return readFileSync(new URL(page, ROOT), "utf8")
    .split("\n")
    .flatMap((line, index): [string, string[]][] => {
      if (/^\s*```/.test(line)) fenced = !fenced;
      const words = fenced ? typed(line) : undefined;
      return words === undefined ? [] : [[`${page}:${index + 1} patina ${words.join(" ")}`, words]];
    });
}

/** The whole command line without its actions: it parses and validates arguments, but does no work. */
async function idle(): Promise<Command> {
  const program = new Command("patina");
  for (const add of await commandsFor(undefined)) add(program);
  const still = (command: Command): void => {
    command.exitOverride().configureOutput({ writeErr: () => undefined, writeOut: () => undefined });
    command.action(() => undefined).commands.forEach(still);
  };
  still(program);
  return program;
}

const pages = FOLDERS.flatMap((folder) =>
  readdirSync(fileURLToPath(new URL(folder, ROOT)))
    .filter((name) => name.endsWith(".md"))
    .map((name) => folder.replace("./", "") + name),
);
const program = await idle();
const documented = pages.flatMap(commandsOf);

describe("a documented command is valid", () => {
  test.each(documented)("%s", async (_where, words) => {
    await expect(program.parseAsync(words, { from: "user" })).resolves.toBeDefined();
  });

  test("commands are found in the pages", () => {
    expect(documented.length).toBeGreaterThan(50);
  });

  test.each([
    [["members", "--regoin", "iad"], "unknown option '--regoin'"],
    [["checkpoint", "forget"], "too many arguments"],
    [["claim", "--region", "iad"], "missing required argument"],
    [["region", "restore", "iad", "fra", "--from", "latest"], "too many arguments"],
  ])("a mistake is refused: %s", async (words, message) => {
    await expect(program.parseAsync(words, { from: "user" })).rejects.toThrow(message);
  });
});
