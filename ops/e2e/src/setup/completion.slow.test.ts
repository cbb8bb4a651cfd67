/** The scripts of `patina completion`, in real shells. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { outputOf, PATINA, runCommand } from "@patina/testkit";
import { afterAll, expect, test } from "vitest";

const dir = mkdtempSync(join(tmpdir(), "patina-completion-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** The typed line, and its last word after the tab key. */
const CASES = [
  ["patina ch", "checkpoint"],
  ["patina region rest", "restore"],
  ["patina region restore --reg", "--region"],
  ["patina status --addr https://a:80 -o j", "json"],
  ["patina status --output=j", "--output=json"],
  ["patina switch off --addr https://a:80 fe", "feature"],
  ["patina members --region iad --ou", "--output"],
  ["patina workers remove --gl", "--global"],
  ["patina completion f", "fish"],
  [`patina config check ${dir}/ag`, `${dir}/agent.toml`],
];
const [LINES, WORDS] = [CASES.map(([line = ""]) => line), CASES.map(([, word]) => word)];

/** Types each line and a tab into an interactive shell on a terminal. There, `patina` prints its last argument. */
const AT_TERMINAL = String.raw`
zmodload zsh/zpty
zpty shell "$1"
zpty -w shell "$2"'; patina() { for last; do :; done; echo "<<""$last>>"; }; patina ready'
zpty -r shell seen '*<<ready>>*'
shift 2
for line; do
  zpty -w shell "$line"$'\t'
  zpty -r shell seen '*<<*>>*'
  print -r -- "$seen"
done
zpty -d shell`;

async function scriptFor(shell: string): Promise<string> {
  const file = join(dir, `patina.${shell}`);
  writeFileSync(file, await outputOf(runCommand(process.execPath, [PATINA, "completion", shell])));
  writeFileSync(join(dir, "agent.toml"), "");
  return file;
}

async function completedAtTerminal(shell: string, setup: string): Promise<string[]> {
  const args = ["-fc", AT_TERMINAL, "zsh", shell, setup, ...LINES];
  const screen = await outputOf(runCommand("zsh", args, { HOME: dir, TERM: "xterm" }));
  return [...screen.matchAll(/<<(.*?)>>/g)].map(([, word = ""]) => word);
}

test("bash is offered the commands of the help, and no former spelling", async () => {
  const ask = `source "$1"; COMP_LINE="patina c" COMP_POINT=8; _patina patina c; echo "\${COMPREPLY[@]}"`;
  const offered = await outputOf(runCommand("bash", ["-c", ask, "bash", await scriptFor("bash")]));
  expect(offered).toBe("context consul config checkpoint callers completion\n");
});

test("bash completes commands, flags, choices and files", needs("zsh"), async () => {
  expect(await completedAtTerminal("bash --norc -i", `source ${await scriptFor("bash")}`)).toEqual(WORDS);
});

test("zsh completes commands, flags, choices and files", needs("zsh"), async () => {
  const setup = `autoload compinit; compinit -uD; source ${await scriptFor("zsh")}`;
  expect(await completedAtTerminal("zsh -fi", setup)).toEqual(WORDS);
});

test("fish completes commands, flags, choices and files", needs("fish"), async () => {
  const ask = "source $argv[1]; for line in $argv[2..]; complete -C $line; end";
  const args = ["--no-config", "-c", ask, await scriptFor("fish"), ...LINES];
  expect((await outputOf(runCommand("fish", args, { HOME: dir }))).trimEnd().split("\n")).toEqual(WORDS);
});
