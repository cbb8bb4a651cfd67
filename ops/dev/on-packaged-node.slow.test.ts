/** The long tests and the benchmarks must run on the Node.js that users get. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needs, needsAll, needsLinux } from "@patina/base/testing";
import { expect, test } from "vitest";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const nodeBin = (choice: string) =>
  spawnSync(process.execPath, ["ops/dev/release/node-bin.mjs", choice], { cwd: ROOT, encoding: "utf8" });

test("only the commands for long runs leave the user's own Node.js", () => {
  const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
  const packaged = Object.keys(scripts).filter((name) => scripts[name]?.includes("ops/dev/on-packaged-node.sh"));
  expect(packaged.toSorted()).toEqual(["bench", "explore", "mutants", "proof", "scenarios", "sim", "test:slow"]);
});

test("they get the pinned version", needsAll(needsLinux("the packages"), needs("npm", "tar")), () => {
  const pinned = /version: "([\d.]+)"/.exec(read("ops/dev/release/nodes.mjs"))?.[1];
  const node = join(nodeBin("packaged").stdout.trim(), "node");
  expect(execFileSync(node, ["--version"], { encoding: "utf8" })).toBe(`v${pinned}\n`);
});

test("PATINA_TEST_NODE=own adds nothing to the PATH, and any other value is refused", () => {
  expect(nodeBin("own")).toMatchObject({ status: 0, stdout: "\n" });
  expect(nodeBin("22")).toMatchObject({ status: 2, stdout: "", stderr: expect.stringContaining('"own", not "22"') });
});
