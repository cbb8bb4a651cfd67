/** Builds the npm package, and from it the Debian package, which brings its own Node because Debian 12 has only Node 18. */
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { out, root, run } from "./run.mjs";

const HOME = "/usr/lib/patina/current";
const { version, description } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

export function packNpm() {
  return join(out, run("npm", ["pack", "--silent", "--pack-destination", out]));
}

/** Returns the directory with the files of the Debian package. `node` is the directory of a release of Node. */
export function layOutDebian(archive, node) {
  const tree = join(out, "debian");
  const [lib, units] = [join(tree, "usr/lib/patina"), join(tree, "lib/systemd/system")];
  rmSync(tree, { recursive: true, force: true });
  for (const dir of [lib, units]) mkdirSync(dir, { recursive: true });
  run(
    "npm",
    ["install", "--global", "--prefix", join(tree, "npm"), "--ignore-scripts", "--no-audit", "--no-fund", archive],
    { cwd: out },
  );
  renameSync(join(tree, "npm/lib/node_modules/patina"), join(lib, "package"));
  rmSync(join(tree, "npm"), { recursive: true });
  cpSync(join(node, "bin/node"), join(lib, "package/node"));
  cpSync(join(node, "LICENSE"), join(tree, "usr/share/doc/patina/LICENSE.node"));
  cpSync(join(root, "LICENSE"), join(tree, "usr/share/doc/patina/copyright"));
  cpSync(join(root, "infra/debian/patina"), join(tree, "usr/bin/patina"));
  for (const script of ["postinst", "prerm", "postrm"])
    cpSync(join(root, "infra/debian", script), join(tree, "DEBIAN", script));
  for (const unit of readdirSync(join(root, "infra/systemd")).filter((name) => name.endsWith(".service"))) {
    const text = readFileSync(join(root, "infra/systemd", unit), "utf8");
    writeFileSync(join(units, unit), text.replaceAll("/usr/bin/node", `${HOME}/node`).replaceAll("/opt/patina", HOME));
  }
  return tree;
}

export function packDebian(tree, revision, dir) {
  const architecture = run("dpkg", ["--print-architecture"]);
  const fields = {
    Package: "patina",
    Version: `${version}-${revision}`,
    Architecture: architecture,
    Maintainer: "Patina maintainers",
    "Installed-Size": run("du", ["-sk", tree]).split("\t")[0],
    // The native module needs the C library of the machine that compiled it.
    Depends: `libc6 (>= ${process.report.getReport().header.glibcVersionRuntime}), libstdc++6, passwd`,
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
