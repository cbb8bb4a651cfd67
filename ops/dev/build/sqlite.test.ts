/** A quick build of SQLite shortens the first start, but must never be shipped or measured. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { expect, onTestFinished, test } from "vitest";

const { levelToCompile } = (await import(new URL("sqlite.mjs", import.meta.url).href)) as {
  levelToCompile: (present: string[], options: { isQuick?: boolean; npmCommand?: string }) => string | undefined;
};
const { files, scripts } = JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8")) as {
  files: string[];
  scripts: Record<string, string>;
};

test.each([
  [[], { isQuick: true }, "quick"],
  [["quick"], { isQuick: true }, undefined],
  [["full"], { isQuick: true }, undefined],
  [["quick"], { npmCommand: "pack" }, "full"],
  [["full"], { npmCommand: "pack" }, undefined],
  [["quick"], { npmCommand: "exec" }, undefined],
  [[], { npmCommand: "exec" }, "full"],
])("with the modules %j and the options %j, the level to compile is %s", (present, options, level) => {
  expect(levelToCompile(present, options)).toBe(level);
});

test("only scripts that ship and measure nothing accept the quick build", () => {
  const quick = Object.keys(scripts).filter((name) => scripts[name]?.includes("--quick") === true);
  expect(quick).toEqual(["start", "tour", "test", "check", "reference"]);
});

test("npm never packs a quick module, such as one that another Node has left behind", needs("npm"), () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-pack-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "package.json"), JSON.stringify({ name: "patina", version: "0.0.0", files }));
  mkdirSync(join(dir, "native/linux"), { recursive: true });
  for (const name of ["sqlite.node", "sqlite.quick.node"]) writeFileSync(join(dir, "native/linux", name), "");
  const listed = execFileSync("npm", ["pack", "--dry-run", "--json", "--offline"], { cwd: dir, encoding: "utf8" });
  expect(listed.match(/native[^"]*/g)).toEqual(["native/linux/sqlite.node"]);
});
