/** A feature is gone once its folder and its lines in the tiers' lists are: the rest compiles, bundles and does the three jobs. */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { copyCheckout } from "@patina/proofs";
import { expect, onTestFinished, test } from "vitest";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const FEATURES = readdirSync(new URL("../../packages/features/src", import.meta.url), { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);
const HALF = Math.floor(FEATURES.length / 2);

test.for([FEATURES.slice(0, HALF), FEATURES.slice(HALF)].map((removed) => ({ removed })))(
  "without $removed",
  async ({ removed }) => {
    const home = copyCheckout(ROOT);
    onTestFinished(() => rmSync(home, { recursive: true, force: true }));
    for (const feature of removed) rmSync(join(home, "packages/features/src", feature), { recursive: true });
    for (const tier of ["regional", "global"]) {
      const list = join(home, tier, "src/features.ts");
      const isKept = (line: string): boolean => !removed.some((feature) => line.includes(`/${feature}"`));
      writeFileSync(list, readFileSync(list, "utf8").split("\n").filter(isKept).join("\n"));
    }
    const node = async (...args: string[]): Promise<string> => {
      const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: home });
      return stdout + stderr;
    };
    await node("node_modules/typescript/bin/tsc", "-b");
    await node("ops/dev/build/bundle.mjs");
    expect(await node("ops/cli/bin/patina.js", "tour")).toContain("every step succeeded");
  },
);
