/** The bundled programs load no more of Node than they use. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

test.each(["regional", "global", "ops/cli"])("no file of %s imports all of node:http", (workspace) => {
  const dir = join(import.meta.dirname, "../../..", workspace, "bundle");
  const files = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".js"));
  expect(files).toContain("main.js");
  expect(files.filter((name) => /^import .*"(node:)?http";$/m.test(readFileSync(join(dir, name), "utf8")))).toEqual([]);
});
