/** The packaged Node.js runs as root on every host, so the build must not take whatever it finds. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const FETCH_CHANGED_FILE = `import { writeFileSync } from "node:fs";
import { PACKAGED_NODE, pinnedNode } from "./ops/dev/release/nodes.mjs";
const arch = process.arch === "x64" ? "arm64" : "x64";
writeFileSync("release/node-" + PACKAGED_NODE.version + "-linux-" + arch + ".download", "another file");
pinnedNode(arch, "release/unpacked");`;

test("a download with another checksum is not unpacked", () => {
  const cwd = mkdtempSync(join(tmpdir(), "patina-nodes-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const path of ["package.json", "ops/dev/release", "ops/dev/build"])
    cpSync(new URL(`../../../${path}`, import.meta.url), join(cwd, path), { recursive: true });

  const args = ["--input-type=module", "-e", FETCH_CHANGED_FILE];
  expect(spawnSync(process.execPath, args, { cwd, encoding: "utf8" })).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/has the checksum sha512-\S+, but PACKAGED_NODE has sha512-/),
  });
  expect(readdirSync(join(cwd, "release"))).toEqual([expect.stringMatching(/\.download$/)]);
});
