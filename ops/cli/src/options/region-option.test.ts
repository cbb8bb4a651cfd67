/** `--region` and `--global` name a region on every command, and a command takes only one. */
import { expect, test } from "vitest";
import { commandsIn, pathOf } from "../help/command-tree.ts";
import { programFor } from "../program.ts";
import { parsed, wordsIn } from "../testing/idle-program.ts";

test.each([
  ["fleet add one --region global --address a", "fleet add one --global --address a"],
  ["checkpoint export file:///s f --region global", "checkpoint export file:///s f --global"],
  ["salvage dismiss --region global", "salvage dismiss --global"],
])("`%s` means `%s`", async (long, short) => {
  const [was, is] = [await parsed(wordsIn(long)), await parsed(wordsIn(short))];
  expect(is.flags["region"]).toBeDefined();
  expect([was.path, was.args, was.flags["region"]]).toEqual([is.path, is.args, is.flags["region"]]);
});

test.each([
  ["region restore --region fra --region iad --from latest", "already names fra"],
  ["exec --region iad --region fra SELECT", "already names iad"],
  ["checkpoint create --region iad --global", "exclude each other"],
  ["import machines --region iad --global", "exclude each other"],
  ["workers remove n --region iad --global", "exclude each other"],
  ["region drain", "the region is missing"],
  ["fleet init", "the region is missing"],
  ["fleet add iad --address a", "the region is missing"],
])("`%s` is refused: %s", async (line, reason) => {
  await expect(parsed(wordsIn(line))).rejects.toThrow(reason);
});

test("no command asks for a region as an argument", async () => {
  const asking = commandsIn(await programFor(undefined)).filter(({ registeredArguments }) =>
    registeredArguments.some((argument) => ["region", "cluster"].includes(argument.name())),
  );
  expect(asking.map(pathOf)).toEqual([]);
});
