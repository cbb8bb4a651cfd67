/** Parses every `patina …` of the README, guides and runbooks, and every command in a message, with the real command line. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { clusterOf } from "./options/options.ts";
import { parsed, wordsIn } from "./testing/idle-program.ts";
import { commandsInSource, commandsInText } from "./testing/printed-commands.ts";

const ROOT = new URL("../../../", import.meta.url);
const PARTS = ["", "use/", "operate/", "integrate/"].map((part) => `ops/guide/${part}`);
const FOLDERS = ["./", ...PARTS, "ops/runbooks/"];

/** Returns the arguments after `patina` in a line, without quotes, a trailing comment, a pipe or a redirection. */
function typed(line: string): string[] | undefined {
  const command = /^ *patina (.*)$/.exec(line)?.[1]?.replace(/[ ](#|\| deliver|\|$|> [\w.-]+( |$)).*$/, "");
  return command === undefined ? undefined : wordsIn(command.replace("$GENERATION", "2"));
}

function withContinuations(lines: readonly string[], index: number): string {
  const line = lines[index] ?? "";
  return line.endsWith("\\") ? line.slice(0, -1) + withContinuations(lines, index + 1) : line;
}

/** Returns every command in a page's fenced blocks, with its location. */
function commandsOf(page: string): [where: string, words: string[]][] {
  let fenced = false;
  return readFileSync(new URL(page, ROOT), "utf8")
    .split("\n")
    .flatMap((line, index, lines): [string, string[]][] => {
      if (/^\s*```/.test(line)) fenced = !fenced;
      const words = fenced ? typed(withContinuations(lines, index)) : undefined;
      return words === undefined ? [] : [[`${page}:${index + 1} patina ${words.join(" ")}`, words]];
    });
}

async function check(words: readonly string[]): Promise<void> {
  const { flags, needsCluster } = await parsed(words);
  if (needsCluster) clusterOf({ output: "table", ...flags });
}

const pages = FOLDERS.flatMap((folder) =>
  readdirSync(fileURLToPath(new URL(folder, ROOT)))
    .filter((name) => name.endsWith(".md"))
    .map((name) => folder.replace("./", "") + name),
);
const documented = pages.flatMap(commandsOf);

describe("a documented command is valid", () => {
  test.each(documented)("%s", async (_where, words) => {
    await expect(check(words)).resolves.toBeUndefined();
  });

  test("commands are found in the pages", () => {
    expect(documented.length).toBeGreaterThan(50);
  });

  test.each([
    [["members", "--regoin", "iad"], "unknown option '--regoin'"],
    [["checkpoint", "forget"], "too many arguments"],
    [["token", "list"], "name one cluster"],
    [["apps", "explain"], "missing required argument"],
    [["region", "restore", "iad", "fra", "--from", "latest"], "too many arguments"],
  ])("a mistake is refused: %s", async (words, message) => {
    await expect(check(words)).rejects.toThrow(message);
  });
});

/** The label of a derived key, and a marker in hosts' files. Neither may change. */
const NOT_ADVICE = new Set([
  "packages/checkpoint/src/sealing/seals.ts: patina checkpoint 1",
  "packages/provisioning/src/hosts/host-settings.ts: patina join",
]);

describe("a printed command is valid", () => {
  const read = (path: string): string => readFileSync(new URL(path, ROOT), "utf8");
  const packages = readdirSync(new URL("packages/", ROOT)).map((name) => `packages/${name}`);
  const sources = [...packages, "regional", "global", "ops/cli"]
    .filter((dir) => existsSync(new URL(`${dir}/src`, ROOT)))
    .flatMap((dir) =>
      readdirSync(new URL(`${dir}/src`, ROOT), { recursive: true, encoding: "utf8" }).map((it) => `${dir}/src/${it}`),
    )
    // The help's examples have their own test.
    .filter(
      (path) => /\.tsx?$/.test(path) && !/\.test\.|\/testing\/|\/help\//.test(path) && read(path).includes("patina "),
    );
  const prose = [...pages.filter((path) => /runbooks\/|troubleshooting/.test(path)), "infra/observability/alerts.yaml"];
  const printed = [
    ...sources.flatMap((path) => commandsInSource(path, read(path)).map((it) => [path, it] as const)),
    ...prose.flatMap((path) =>
      commandsInText(
        read(path)
          .replaceAll(/```[^]*?```/g, "")
          .replaceAll(/\{\{.*?\}\}/g, "1"),
      ).map((it) => [path, it] as const),
    ),
  ];

  test("in every finding, hint, alert and runbook", async () => {
    const refused: string[] = [];
    for (const [path, { line, isMention }] of printed) {
      if (NOT_ADVICE.has(`${path}: ${line}`)) continue;
      await check(wordsIn(line).slice(1)).catch((error: unknown) => {
        const thrown = error as Error & { exitCode?: number };
        const isExcused =
          thrown.exitCode === 0 || (isMention && /missing|required|name one cluster/.test(thrown.message));
        if (!isExcused) refused.push(`${path}: ${line}: ${thrown.message}`);
      });
    }
    expect(refused).toEqual([]);
    expect(printed.length).toBeGreaterThan(200);
  });

  test("commands are found in strings, templates and elements, and not in comments", () => {
    const source = `/* \`patina no\` */ f("Run \`patina a\`.", \`Then: patina b \${name} \${where}. Done\`, <code>patina c {app}</code>)`;
    expect(commandsInSource("a.tsx", source).map(({ line }) => line)).toEqual([
      "patina a",
      "patina b 1 --region iad",
      "patina c 1",
    ]);
  });
});
