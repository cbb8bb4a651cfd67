/** The real npm installs a small package from a git URL, without a registry. `npm run release -- git-global` does so with Patina. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { expect, onTestFinished, test } from "vitest";

const { bundleDependencies } = JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8")) as {
  bundleDependencies?: string[];
};
const PREPARE = `import { leaveGlobalInstall } from "${new URL("global-install.mjs", import.meta.url).href}";
if (!leaveGlobalInstall(process.cwd())) process.exit(1);`;

test("a global install from a git URL keeps its files and its dependencies", needs("git"), () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-global-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const env = { PATH: process.env["PATH"], HOME: dir };
  const run = (folder: string, program: string, ...args: string[]): string =>
    execFileSync(program, args, { cwd: join(dir, folder), env, encoding: "utf8", stdio: "pipe" });
  const write = (name: string, manifest: object, files: Record<string, string>): void => {
    mkdirSync(join(dir, name));
    writeFileSync(join(dir, name, "package.json"), JSON.stringify({ name, version: "1.0.0", ...manifest }));
    for (const [file, text] of Object.entries(files)) writeFileSync(join(dir, name, file), text);
  };
  write("part", {}, { "index.js": 'console.log("runs");' });
  run(".", "npm", "pack", "--offline", "./part");
  const dependencies = { part: `file:${dir}/part-1.0.0.tgz` };
  const manifest = { bin: "main.js", scripts: { prepare: "node prepare.mjs" }, dependencies, bundleDependencies };
  write("whole", manifest, { "main.js": '#!/usr/bin/env node\nrequire("part");', "prepare.mjs": PREPARE });
  run("whole", "git", "init");
  run("whole", "git", "add", ".");
  run("whole", "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "All");
  run(".", "npm", "install", "-g", "--offline", "--prefix", dir, `git+file://${dir}/whole`);
  expect(run(".", join(dir, "bin/whole"))).toBe("runs\n");
});
