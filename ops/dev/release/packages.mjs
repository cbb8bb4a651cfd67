/** Builds the npm package, and from it the Debian package, which brings its own Node because Debian 12 has only Node 18. */
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { out, root, run } from "./run.mjs";

export const CHECKSUMS = "SHA256SUMS";
const HOME = "/usr/lib/patina/current";
const { version, description } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** Returns the archive. The list of its libraries lies beside it, for scanners. */
export function packNpm() {
  const archive = join(out, run("npm", ["pack", "--silent", "--pack-destination", out]));
  cpSync(join(root, "ops/bundle/sbom.cdx.json"), join(out, `patina-${version}.cdx.json`));
  return archive;
}

/** Lists this version's packages in `dir`, in the format of `sha256sum`. Without any it writes no list. */
export function writeChecksums(dir) {
  const isPackage = (name) => [`patina-${version}.`, `patina_${version}-`].some((start) => name.startsWith(start));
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

/** Returns the directory with the files of the Debian package. `node` is the directory of a release of Node. */
export function layOutDebian(archive, node) {
  const tree = join(out, "debian");
  const [lib, units] = [join(tree, "usr/lib/patina"), join(tree, "lib/systemd/system")];
  rmSync(tree, { recursive: true, force: true });
  for (const dir of [join(lib, "package"), units]) mkdirSync(dir, { recursive: true });
  // Its Node loads the prebuilt SQLite, so it needs none that was compiled for this computer.
  run("tar", ["-xzf", archive, "-C", join(lib, "package"), "--strip-components=1", "--exclude=package/native"]);
  cpSync(join(node, "bin/node"), join(lib, "package/node"));
  cpSync(join(node, "LICENSE"), join(tree, "usr/share/doc/patina/LICENSE.node"));
  cpSync(join(root, "LICENSE"), join(tree, "usr/share/doc/patina/copyright"));
  cpSync(join(lib, "package/ops/bundle"), join(tree, "usr/share/doc/patina"), { recursive: true });
  addNodeTo(
    join(tree, "usr/share/doc/patina/sbom.cdx.json"),
    run(join(node, "bin/node"), ["-p", "process.versions.node"]),
  );
  cpSync(join(root, "infra/debian/patina"), join(tree, "usr/bin/patina"));
  for (const script of ["postinst", "prerm", "postrm"])
    cpSync(join(root, "infra/debian", script), join(tree, "DEBIAN", script));
  for (const unit of readdirSync(join(root, "infra/systemd")).filter((name) => name.endsWith(".service"))) {
    const text = readFileSync(join(root, "infra/systemd", unit), "utf8");
    writeFileSync(join(units, unit), text.replaceAll("/usr/bin/node", `${HOME}/node`).replaceAll("/opt/patina", HOME));
  }
  return tree;
}

function addNodeTo(list, release) {
  const document = JSON.parse(readFileSync(list, "utf8"));
  const purl = `pkg:generic/node@${release}`;
  document.components.push({ type: "platform", "bom-ref": purl, name: "node", version: release, purl });
  document.dependencies[0].dependsOn.push(purl);
  writeFileSync(list, `${JSON.stringify(document, undefined, 2)}\n`);
}

/** The oldest versions that have the symbols which the binaries use. This computer's own may be newer. */
function librariesNeededBy(installed) {
  const binaries = ["node", `node_modules/better-sqlite3/prebuilds/linux-${process.arch}.node`];
  // dpkg-shlibdeps works only in the directory of a source package.
  const cwd = join(out, "shlibdeps");
  mkdirSync(join(cwd, "debian"), { recursive: true });
  writeFileSync(join(cwd, "debian/control"), "");
  const paths = binaries.map((path) => join(installed, path));
  return run("dpkg-shlibdeps", ["-O", ...paths], { cwd }).replace("shlibs:Depends=", "");
}

export function packDebian(tree, revision, dir) {
  const architecture = run("dpkg", ["--print-architecture"]);
  const fields = {
    Package: "patina",
    Version: `${version}-${revision}`,
    Architecture: architecture,
    Maintainer: "Patina maintainers",
    "Installed-Size": run("du", ["-sk", tree]).split("\t")[0],
    Depends: `${librariesNeededBy(join(tree, "usr/lib/patina/package"))}, passwd`,
    Section: "net",
    Priority: "optional",
    Description: description,
  };
  writeFileSync(
    join(tree, "DEBIAN/control"),
    Object.entries(fields)
      .map(([name, value]) => `${name}: ${value}\n`)
      .join(""),
  );
  run("chmod", ["-R", "u=rwX,go=rX", tree]);
  const file = join(dir, `patina_${fields.Version}_${architecture}.deb`);
  run("dpkg-deb", ["--root-owner-group", "-Zzstd", "-z3", "--build", tree, file]);
  return file;
}
