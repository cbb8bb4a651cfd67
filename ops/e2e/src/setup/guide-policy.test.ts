/** Users copy the bucket's policy from the manual, so it must be the one that the command prints. */
import { must } from "@patina/base";
import { manualBlocks, outputOf, runPatina } from "@patina/testkit";
import { expect, test } from "vitest";

const SECTION = "operate/backups#Using S3";

test("the manual shows the policy that its command prints", async () => {
  const commands = manualBlocks(SECTION, "sh").join("");
  const command = must(/^patina (checkpoint policy .*) >/m.exec(commands)?.[1], "the policy's command");
  const shown = must(manualBlocks(SECTION, "json")[0], "the policy");
  expect(JSON.parse(shown)).toEqual(JSON.parse(await outputOf(runPatina(command.split(" ")))));
});
