/** Parses every `npx patina …` of the README, guides and runbooks with the real command line. */
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { parsed, wordsIn } from "./testing/idle-program.js";

const ROOT = new URL("../../../", import.meta.url);
const PARTS = ["", "use/", "operate/", "integrate/", "contributing/"].map((part) => `ops/guide/${part}`);
const FOLDERS = ["./", ...PARTS, "ops/runbooks/"];

/** Returns the arguments after `npx patina` in a line, without quotes, a trailing comment, a pipe or a redirection. */
function typed(line: string): string[] | undefined {
  const command = /(?:\bnpx |^ *)patina (.*)$/.exec(line)?.[1]?.replace(/[ ](#|\| deliver|\|$|> [\w.-]+( |$)).*$/, "");
  return command === undefined ? undefined : wordsIn(command.replace("$GENERATION", "2"));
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

const pages = FOLDERS.flatMap((folder) =>
  readdirSync(fileURLToPath(new URL(folder, ROOT)))
    .filter((name) => name.endsWith(".md"))
    .map((name) => folder.replace("./", "") + name),
);
const documented = pages.flatMap(commandsOf);

describe("a documented command is valid", () => {
  test.each(documented)("%s", async (_where, words) => {
    await expect(parsed(words)).resolves.toBeDefined();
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
    await expect(parsed(words)).rejects.toThrow(message);
  });
});
