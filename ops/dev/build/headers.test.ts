/** Tests the search for the headers of Node, on directories that are laid out like an installed Node. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const { headersBeside } = (await import(new URL("headers.mjs", import.meta.url).href)) as {
  headersBeside: (node: string, abi: string) => string | undefined;
};

/** Lays out an installed Node, with headers if `abi` is given. */
function installNode(abi?: string): { prefix: string; node: string } {
  const prefix = realpathSync(mkdtempSync(join(tmpdir(), "patina-headers-")));
  onTestFinished(() => rmSync(prefix, { recursive: true }));
  mkdirSync(join(prefix, "bin"));
  writeFileSync(join(prefix, "bin/node"), "");
  if (abi !== undefined) {
    mkdirSync(join(prefix, "include/node"), { recursive: true });
    writeFileSync(
      join(prefix, "include/node/node_version.h"),
      `#define NODE_MODULE_VERSION NODE_EMBEDDER_MODULE_VERSION\n#else\n#define NODE_MODULE_VERSION ${abi}\n`,
    );
  }
  return { prefix, node: join(prefix, "bin/node") };
}

test("the build finds the headers that came with Node, also through a link to Node", () => {
  const { prefix, node } = installNode("115");
  symlinkSync(node, join(prefix, "link"));
  expect(headersBeside(node, "115")).toBe(prefix);
  expect(headersBeside(join(prefix, "link"), "115")).toBe(prefix);
});

test("the build leaves the download to node-gyp if the headers are missing, or of another release", () => {
  expect(headersBeside(installNode().node, "115")).toBeUndefined();
  expect(headersBeside(installNode("108").node, "115")).toBeUndefined();
});
