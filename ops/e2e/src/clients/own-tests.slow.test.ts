/** Follows the client's page as printed: a user's test starts one agent with its own schema. `npm run release -- client` does the same with the packages. */
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { CHECKOUT, manualBlocks, outputOf, runCommand } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { EXAMPLES } from "../testing/examples.ts";

test("a user's test runs against one agent with the user's schema", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-project-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  symlinkSync(join(CHECKOUT, "node_modules"), join(dir, "node_modules"));
  symlinkSync(join(CHECKOUT, "ops/cli/bin/patina.js"), join(dir, "patina"));
  cpSync(join(EXAMPLES, "with-agent.mjs"), join(dir, "with-agent.mjs"));
  const command = manualBlocks("use/client#An agent for your tests", "sh").join("");
  const script = `cd "$0" && export PATH="$0:$1" && ${command}`;
  expect(await outputOf(runCommand("sh", ["-c", script, dir, dirname(process.execPath)]))).toMatch(/ pass 1\b/);
});
