/** Lays out Patina with its own Node for one processor. The Debian package and the archives have these same files. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./run.mjs";

export const SQLITE_BINARIES = "node_modules/better-sqlite3/prebuilds";
/** Parts of the npm package that no program loads. SQLite is prebuilt, so nothing is ever compiled. */
const UNUSED = [
  ...["deps", "src", "binding.gyp"].map((name) => `node_modules/better-sqlite3/${name}`),
  ...["node-addon-api", "pino/bin.js", "pino/index.html"].map((name) => `node_modules/${name}`),
  ...["dist-types", "test", "benchmarks", ".*"].map((name) => `node_modules/*/${name}`),
];

/** `packed` is the npm package, and `node` comes from `pinnedNode` or `openNodeArchive`. */
export function layOutPrograms(packed, node, dir) {
  mkdirSync(dir, { recursive: true });
  const unused = UNUSED.map((path) => `--exclude=package/${path}`);
  run("tar", ["-xzf", packed, "-C", dir, "--strip-components=1", ...unused]);
  for (const name of readdirSync(join(dir, SQLITE_BINARIES)))
    if (name !== `linux-${node.arch}.node`) rmSync(join(dir, SQLITE_BINARIES, name));
  cpSync(join(node.dir, "bin/node"), join(dir, "node"));
  cpSync(join(node.dir, "LICENSE"), join(dir, "ops/bundle/LICENSE.node"));
  addNodeTo(join(dir, "ops/bundle/sbom.cdx.json"), node);
}

function addNodeTo(list, { version, origin }) {
  const document = JSON.parse(readFileSync(list, "utf8"));
  const purl = `pkg:generic/node@${version}`;
  document.components.push({
    type: "platform",
    "bom-ref": purl,
    name: "node",
    version,
    description: `From ${origin}.`,
    purl,
  });
  document.dependencies[0].dependsOn.push(purl);
  writeFileSync(list, `${JSON.stringify(document, undefined, 2)}\n`);
}
