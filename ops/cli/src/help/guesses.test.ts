/** A guessed command leads to the real one. */
import { expect, test } from "vitest";
import { programFor } from "../program.ts";
import { parsed } from "../testing/idle-program.ts";
import { expandShorthands } from "./guesses.ts";

async function answerTo(line: string): Promise<string> {
  let said = "";
  const words = line.split(" ");
  const program = await programFor(words[0], (text) => (said += text));
  await expect(program.parseAsync(words, { from: "user" })).rejects.toThrow(/unknown command|too many arguments/);
  return said;
}

test.each([
  ["restore --region iad", "region restore"],
  ["restor", "region restore"],
  ["drain iad-2", "workers drain\n  patina region drain"],
  ["ls", "apps list\n  patina workers list"],
  ["get", "apps list"],
  ["top", "status"],
  ["backup", "checkpoint create"],
  ["snapshot", "checkpoint create"],
  ["nodes", "workers list"],
  ["machines", "apps resolve APP"],
  ["services", "apps list"],
  ["logs", "timeline"],
  ["checkpoints", "checkpoint"],
  ["workers rm iad-2", "workers remove"],
  ["status blog", "apps explain blog"],
  ["apps show blog", "apps explain blog"],
  ["workers status iad-1", "workers list"],
  ["token ls", "token list"],
])("%s leads to %s", async (guess, real) => {
  expect(await answerTo(guess)).toContain(`Did you mean:\n  patina ${real}\n`);
});

test("a typo keeps its suggestion, and any other word leads to the help", async () => {
  expect(await answerTo("stauts")).toContain("Did you mean status?");
  expect(await answerTo("workers xyzzy")).toMatch(/'xyzzy'\n`patina workers --help` lists/);
});

test("apps and workers alone give their lists, and version the version", async () => {
  const meant = (line: string): string[] => expandShorthands(["node", "patina", ...line.split(" ")]).slice(2);
  expect((await parsed(meant("apps"))).path).toBe("patina apps list");
  expect(await parsed(meant("workers --region iad"))).toMatchObject({ path: "patina workers list" });
  expect(["apps --help", "workers drain a", "version"].map(meant)).toEqual([
    ["apps", "--help"],
    ["workers", "drain", "a"],
    ["--version"],
  ]);
});
