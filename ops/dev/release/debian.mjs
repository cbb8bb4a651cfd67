/** Builds the Debian package, which brings its own Node because Debian 12 has only Node 18. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { machine } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { layOutPrograms, SQLITE_BINARIES } from "./programs.mjs";
import { out, root, run, version } from "./run.mjs";

const HOME = "/usr/lib/patina/current";
const DOCS = "usr/share/doc/patina";
const SQLITE = `${SQLITE_BINARIES}/linux-${process.arch}.node`;
const MAINTAINER = "Patina maintainers";
const DESCRIPTION = `multi-region service discovery system
 Patina tracks where apps are running, and gives proxies the nearest healthy
 endpoints over HTTP, DNS, xDS or the Consul API.
 .
 This package contains the agents, the patina command, their systemd units,
 and the Node.js runtime that they use.`;
/** Where the files of infra/debian go. */
const PLACES = {
  patina: "usr/bin/patina",
  copyright: `${DOCS}/copyright`,
  "lintian-overrides": "usr/share/lintian/overrides/patina",
  postinst: "DEBIAN/postinst",
  prerm: "DEBIAN/prerm",
  postrm: "DEBIAN/postrm",
};

/** Returns the directory with the package's files. */
export function layOutDebian(packed, node) {
  const tree = join(out, "debian");
  const [programs, units] = [join(tree, "usr/lib/patina/package"), join(tree, "lib/systemd/system")];
  rmSync(tree, { recursive: true, force: true });
  layOutPrograms(packed, node, programs);
  run("strip", ["--strip-unneeded", join(programs, SQLITE)]);
  cpSync(join(programs, "ops/bundle"), join(tree, DOCS), { recursive: true });
  for (const [name, place] of Object.entries(PLACES)) cpSync(join(root, "infra/debian", name), join(tree, place));
  mkdirSync(units, { recursive: true });
  for (const unit of readdirSync(join(root, "infra/systemd")).filter((name) => name.endsWith(".service"))) {
    const text = readFileSync(join(root, "infra/systemd", unit), "utf8");
    writeFileSync(join(units, unit), text.replaceAll("/usr/bin/node", `${HOME}/node`).replaceAll("/opt/patina", HOME));
  }
  for (const dropIns of readdirSync(join(root, "infra/systemd")).filter((name) => name.endsWith(".d")))
    cpSync(join(root, "infra/systemd", dropIns), join(units, dropIns), { recursive: true });
  return tree;
}

/** The oldest versions that have the symbols which the binaries use. This computer's own may be newer. */
function librariesNeededBy(installed) {
  const binaries = ["node", SQLITE];
  // dpkg-shlibdeps works only in the directory of a source package.
  const cwd = join(out, "shlibdeps");
  mkdirSync(join(cwd, "debian"), { recursive: true });
  writeFileSync(join(cwd, "debian/control"), "");
  const paths = binaries.map((path) => join(installed, path));
  // A compiler from elsewhere may have put its own libraries first, and no package owns those.
  const debianLibraries = `-l/usr/lib/${machine()}-linux-gnu`;
  return run("dpkg-shlibdeps", ["-O", debianLibraries, ...paths], { cwd }).replace("shlibs:Depends=", "");
}

export function packDebian(tree, revision, dir) {
  const architecture = run("dpkg", ["--print-architecture"]);
  writeFileSync(join(tree, DOCS, "changelog.Debian.gz"), gzipSync(changelogOf(revision), { level: 9 }));
  run("sh", ["-c", "find lib usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums"], { cwd: tree });
  const fields = {
    Package: "patina",
    Version: `${version}-${revision}`,
    Architecture: architecture,
    Maintainer: MAINTAINER,
    "Installed-Size": run("du", ["-sk", tree]).split("\t")[0],
    Depends: `${librariesNeededBy(join(tree, "usr/lib/patina/package"))}, passwd`,
    Section: "net",
    Priority: "optional",
    Description: DESCRIPTION,
  };
  writeFileSync(
    join(tree, "DEBIAN/control"),
    Object.entries(fields)
      .map(([name, value]) => `${name}: ${value}\n`)
      .join(""),
  );
  run("chmod", ["-R", "u=rwX,go=rX", tree]);
  const file = join(dir, `patina_${fields.Version}_${architecture}.deb`);
  run("dpkg-deb", ["--root-owner-group", "-Zgzip", "-z6", "--build", tree, file]);
  return file;
}

/** The manual describes the changes of each release, so the changelog points there. Its format demands an address. */
function changelogOf(revision) {
  return `patina (${version}-${revision}) stable; urgency=medium

  * Release ${version}. The changes and the steps of an upgrade are in
    ${HOME}/ops/guide/operate/upgrading.md.

 -- ${MAINTAINER} <nobody@patina.invalid>  ${new Date().toUTCString().replace("GMT", "+0000")}
`;
}
