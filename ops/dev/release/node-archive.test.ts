/** `npm run release -- --node FILE` accepts only archives from which working packages can be built. */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { needs } from "@patina/base/testing";
import { afterAll, describe, expect, test } from "vitest";

const dir = mkdtempSync(join(tmpdir(), "patina-archives-"));
afterAll(() => rmSync(dir, { recursive: true }));

/** The first bytes of a Linux program for this processor. */
function elf(machine: number, loader = "/lib64/ld-linux-x86-64.so.2"): Buffer {
  return Buffer.concat([Buffer.from("\x7fELF".padEnd(18, "\0")), Buffer.from([machine, 0]), Buffer.from(loader)]);
}
const [X64, ARM64] = [elf(62), elf(183)];

/** Packs an archive with the layout of those from nodejs.org, and returns its name. */
function archiveOf(name: string, program: Buffer | undefined, major = 26): string {
  const parts = Object.entries({ MAJOR: major, MINOR: 30, PATCH: 1 });
  const header = parts.map(([part, value]) => `#define NODE_${part}_VERSION ${value}\n`).join("");
  const files = { "bin/node": program, LICENSE: "", "include/node/node_version.h": header };
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name, path)), { recursive: true });
    if (content !== undefined) writeFileSync(join(dir, name, path), content);
  }
  execFileSync("tar", ["-czf", `${name}.tar.gz`, name], { cwd: dir });
  return `${name}.tar.gz`;
}

/** Runs the release as npm does if it is called in `dir`. */
function release(...args: string[]): { status: number | null; stderr: string } {
  const main = fileURLToPath(new URL("main.mjs", import.meta.url));
  return spawnSync(process.execPath, [main, ...args], { env: { ...process.env, INIT_CWD: dir }, encoding: "utf8" });
}

describe("an archive of Node.js", needs("tar", "gzip"), () => {
  test("is identified by its contents, and not by its name", () => {
    const file = join(dir, archiveOf("node-v26.1.0-linux-x64", ARM64));
    const script = `import { openNodeArchive } from "${new URL("node-archive.mjs", import.meta.url).href}";
      process.stdout.write(JSON.stringify(openNodeArchive(...process.argv.slice(1))));`;
    const args = ["--input-type=module", "-e", script, file, join(dir, "opened")];
    const sha256 = createHash("sha256").update(readFileSync(file)).digest("hex");
    expect(JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" }))).toEqual({
      dir: join(dir, "opened"),
      arch: "arm64",
      version: "26.30.1",
      origin: `node-v26.1.0-linux-x64.tar.gz with the SHA-256 checksum ${sha256}`,
    });
    expect(readFileSync(join(dir, "opened/bin/node"))).toEqual(ARM64);
  });

  const page = (): string => {
    writeFileSync(join(dir, "page.tar.xz"), "<html>404 Not Found</html>");
    return "page.tar.xz";
  };

  test.each([
    ["does not exist", () => ["nothing.tar.xz"]],
    ["cannot be unpacked", () => [page()]],
    ["has no bin/node", () => [archiveOf("source", undefined)]],
    ["is not a build for Linux", () => [archiveOf("darwin", Buffer.from("\xcf\xfa\xed\xfe", "latin1"))]],
    ["with glibc", () => [archiveOf("musl", elf(62, "/lib/ld-musl-x86_64.so.1"))]],
    ["on x64 or arm64", () => [archiveOf("s390x", elf(22))]],
    ["has Node.js 24.30.1, but the packages need version 26", () => [archiveOf("old", X64, 24)]],
    ["two archives for x64", () => [archiveOf("first", X64), archiveOf("second", X64)]],
    ["also need Node.js for arm64", () => [archiveOf("only", X64)]],
  ])("is refused before anything is built: %s", (reason, files) => {
    expect(release("downloads", ...files().flatMap((file) => ["--node", file]))).toMatchObject({
      status: 2,
      stderr: expect.stringContaining(reason),
    });
  });
});
