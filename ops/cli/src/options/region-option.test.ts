/** `--region` and `--global` name a region on every command, and a command takes only one. */
import { expect, test } from "vitest";
import { commandsIn, pathOf } from "../help/command-tree.ts";
import { programFor } from "../program.ts";
import { parsed, wordsIn } from "../testing/idle-program.ts";

test.each([
  ["region restore iad --from latest", "region restore --region iad --from latest"],
  ["region rollback --to latest iad", "region rollback --region iad --to latest"],
  ["region undo iad --to latest", "region undo --region iad --to latest"],
  ["region drain iad --region iad", "region drain --region iad"],
  ["region split iad iad2", "region split iad2 --region iad"],
  ["region add syd", "region add --region syd"],
  ["fleet init iad fra", "fleet init --region iad --region fra"],
  ["fleet add iad one --address a", "fleet add one --region iad --address a"],
  ["fleet add global one --address a", "fleet add one --global --address a"],
  ["fleet remove iad one", "fleet remove --region iad one"],
  ["fleet renew global", "fleet renew --global"],
  ["workers auto-remove iad 10m", "workers auto-remove 10m --region iad"],
  ["checkpoint adopt file:///s iad", "checkpoint adopt file:///s --region iad"],
  ["checkpoint export file:///s f --region global", "checkpoint export file:///s f --global"],
  ["salvage dismiss --region global", "salvage dismiss --global"],
  ["tls ca dir --cluster iad", "tls ca dir --region iad"],
])("`%s` means `%s`", async (former, present) => {
  const [was, is] = [await parsed(wordsIn(former)), await parsed(wordsIn(present))];
  expect(is.flags["region"]).toBeDefined();
  expect([was.path, was.args, was.flags["region"]]).toEqual([is.path, is.args, is.flags["region"]]);
});

test.each([
  ["region restore iad --region fra --from latest", "already names fra"],
  ["region restore iad --global --from latest", "already names global"],
  ["fleet add iad one --region fra --address a", "already names fra"],
  ["exec --region iad --region fra SELECT", "already names iad"],
  ["tls ca dir --cluster iad --region fra", "already names iad"],
  ["checkpoint create --region iad --global", "exclude each other"],
  ["import machines --region iad --global", "exclude each other"],
  ["members evict n --region iad --global", "exclude each other"],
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
