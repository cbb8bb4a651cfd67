/** Builds the npm package, the self-contained archives and the client's package, and lists a release's checksums. */
import { createHash } from "node:crypto";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { OLDEST_CLIENT_NODE } from "./nodes.mjs";
import { layOutPrograms } from "./programs.mjs";
import { out, root, run, version } from "./run.mjs";

export const CHECKSUMS = "SHA256SUMS";

/** All steps of one run use the same npm package. */
let npmPackage;

/** Returns the npm package. The list of its libraries lies beside it, for scanners. */
export function packNpm() {
  npmPackage ??= join(out, run("npm", ["pack", "--silent", "--pack-destination", out]));
  cpSync(join(root, "ops/bundle/sbom.cdx.json"), join(out, `patina-${version}.cdx.json`));
  return npmPackage;
}

/** Returns the archive for the processor of `node`. `dir` is for temporary files. */
export function packArchive(packed, node, dir) {
  const name = `patina-${version}-linux-${node.arch}`;
  layOutPrograms(packed, node, join(dir, name));
  cpSync(join(root, "infra/archive/patina"), join(dir, name, "bin/patina"));
  const archive = join(out, `${name}.tar.gz`);
  const modes = ["--owner=0", "--group=0", "--numeric-owner", "--mode=u=rwX,go=rX"];
  run("tar", ["-czf", archive, "--sort=name", ...modes, "-C", dir, name]);
  return archive;
}

/** Returns the client's package, with the same code and types that `patina` exports. `dir` is for temporary files. */
export function packClient(dir) {
  const client = join(root, "packages/client");
  cpSync(join(client, "bundle"), dir, { recursive: true });
  cpSync(join(client, "README.md"), join(dir, "README.md"));
  cpSync(join(root, "LICENSE"), join(dir, "LICENSE"));
  const { license } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const manifest = {
    name: "@patina/client",
    version,
    description: "The TypeScript client for Patina, a multi-region service discovery system.",
    license,
    engines: { node: `>=${OLDEST_CLIENT_NODE}` },
    type: "module",
    types: "./index.d.ts",
    exports: { ".": { types: "./index.d.ts", default: "./index.js" }, "./package.json": "./package.json" },
  };
  writeFileSync(join(dir, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
  return join(out, run("npm", ["pack", "--silent", "--pack-destination", out], { cwd: dir }));
}

/** Lists this version's packages in `dir`, in the format of `sha256sum`. Without any it writes no list. */
export function writeChecksums(dir) {
  const starts = [`patina-${version}.`, `patina-${version}-linux-`, `patina_${version}-`, `patina-client-${version}.`];
  const isPackage = (name) => starts.some((start) => name.startsWith(start));
  const sumOf = (name) =>
    createHash("sha256")
      .update(readFileSync(join(dir, name)))
      .digest("hex");
  const lines = readdirSync(dir)
    .filter(isPackage)
    .sort()
    .map((name) => `${sumOf(name)}  ${name}\n`);
  if (lines.length > 0) writeFileSync(join(dir, CHECKSUMS), lines.join(""));
}
