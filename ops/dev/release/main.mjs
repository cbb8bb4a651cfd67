/**
 * `npm run release [-- STEP…]` builds the packages into release/ and tries them. Without a step it does all of them, which needs root,
 * debootstrap, dpkg-dev, lintian, Podman and QEMU. A Node release, such as `26`, is a step that runs the tour on it.
 */
import { cpSync, existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { layOutDebian, packDebian } from "./debian.mjs";
import { fetchNode, NODES, PACKAGED_NODE, prepareNode } from "./nodes.mjs";
import { CHECKSUMS, packArchive, packClient, packNpm, writeChecksums } from "./packages.mjs";
import { out, RELEASE_TESTS, root, run, say } from "./run.mjs";
import { tryArchive } from "./try-archive.mjs";
import { tryArm64 } from "./try-arm64.mjs";
import { tryClient } from "./try-client.mjs";
import { tryImage } from "./try-image.mjs";
import { tryLikeMacos } from "./try-macos.mjs";
import { emptyProject, tryGlobal, tryInstalled, withoutPrivileges } from "./try-npm.mjs";
import { BOOTABLE, trySystemd } from "./try-systemd.mjs";

/** @typedef {[name: string, run: (dir: string) => unknown]} Step */
const STEPS = new Map([
  ...NODES.map((release) => /** @type {Step} */ ([release, () => tour(release)])),
  ["tests", runTests],
  ["downloads", packDownloads],
  ["archive", (dir) => tryArchive(archiveFor(process.arch, dir))],
  ["arm64", (dir) => tryArm64(archiveFor("arm64", dir), dir)],
  ["client", (dir) => tryClient(packClient(join(dir, "client")), archiveFor(process.arch, dir), join(dir, "user"))],
  ["npm", tryNpmPackage],
  ["npm-global", (dir) => tryGlobal(packNpm(), dir)],
  ["git", (dir) => tryInstalled(`git+file://${root}`, emptyProject(dir))],
  ["git-global", (dir) => tryGlobal(`git+file://${root}`, dir)],
  ["macos", (dir) => tryLikeMacos(dir)],
  ["deb", async () => sayPacked(packDebian(await debianTree(), 1, out))],
  ["lintian", lintDebian],
  ["chroot", tryDebian],
  [
    "systemd",
    async (dir) => trySystemd(debian("bookworm-systemd", BOOTABLE), packDebian(await debianTree(), 1, dir), dir),
  ],
  ["image", async (dir) => tryImage(debian("bookworm"), await prepareNode(PACKAGED_NODE.version), dir)],
]);

async function tour(release) {
  const node = join(await prepareNode(release), "bin/node");
  run(node, ["ops/cli/bin/patina.js", "tour"]);
  say(`ok   the tour on Node ${run(node, ["--version"])}`);
}

/** `npm test` runs on this computer's Node. The packages bring another one, with another SQLite. */
async function runTests() {
  const bin = join(await prepareNode(PACKAGED_NODE.version), "bin");
  const env = { PATH: bin + delimiter + process.env["PATH"] };
  // Enrolment needs several loopback addresses, so it cannot be among the tests that also run as on macOS.
  const printed = run(join(bin, "node"), [...RELEASE_TESTS, "security/enrol.slow"], { env });
  say(`ok   the tests on Node ${run(join(bin, "node"), ["--version"])}: ${printed.split("\n").at(-1)}`);
}

function sayPacked(file) {
  say(`ok   ${file}, with Node ${PACKAGED_NODE.version}`);
}

function archiveFor(arch, dir) {
  return packArchive(packNpm(), fetchNode(PACKAGED_NODE.version, `linux-${arch}`), arch, dir);
}

/** Builds what installers download without trying it, which needs no root. */
function packDownloads(dir) {
  for (const arch of ["x64", "arm64"]) sayPacked(archiveFor(arch, dir));
  say(`ok   ${packClient(join(dir, "client"))}`);
}

async function tryNpmPackage(dir) {
  cpSync(packNpm(), join(dir, "patina.tgz"));
  await tryInstalled("../patina.tgz", emptyProject(join(dir, "project")), withoutPrivileges(dir));
}

async function debianTree() {
  const node = await prepareNode(PACKAGED_NODE.version);
  return layOutDebian(packNpm(), node);
}

/** Returns a directory with a bare Debian and these packages. The next run uses it again. */
function debian(name, packages = "passwd") {
  const bare = join(out, name);
  if (!existsSync(bare)) {
    run("debootstrap", ["--variant=minbase", `--include=${packages}`, "bookworm", `${bare}.new`]);
    renameSync(`${bare}.new`, bare);
  }
  return bare;
}

async function lintDebian(dir) {
  const printed = run("lintian", ["--allow-root", "--fail-on=error", packDebian(await debianTree(), 1, dir)]);
  say(`${printed}\nok   lintian finds no error without an override`.trimStart());
}

async function tryDebian(dir) {
  run("cp", ["-a", `${debian("bookworm")}/.`, dir]);
  const tree = await debianTree();
  renameSync(packDebian(tree, 1, dir), join(dir, "1.deb"));
  const bundle = join(tree, "usr/lib/patina/package/regional/bundle");
  renameSync(join(bundle, "reader.worker.js"), join(bundle, "renamed.worker.js"));
  const scripts = readdirSync(bundle).filter((name) => name.endsWith(".js"));
  run("sed", ["-i", "s|/reader.worker.js|/renamed.worker.js|", ...scripts], { cwd: bundle });
  renameSync(packDebian(tree, 2, dir), join(dir, "2.deb"));
  cpSync(new URL("try-debian.sh", import.meta.url), join(dir, "try.sh"));
  const enter =
    'ip link set lo up && mount -t proc proc "$1/proc" && exec chroot "$1" env -i PATH=/usr/sbin:/usr/bin HOME=/root bash /try.sh';
  run("unshare", ["--net", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", enter, "sh", dir]);
  say("ok   the Debian package installs, upgrades under a running agent, and is removed");
}

const names = process.argv.length > 2 ? process.argv.slice(2) : [...STEPS.keys()];
if (!names.every((name) => STEPS.has(name))) {
  process.stderr.write(`usage: npm run release -- [${[...STEPS.keys()].join("] [")}]\n`);
  process.exit(2);
}
// Each run packs anew, and a package whose trial has failed must not look released.
rmSync(join(out, CHECKSUMS), { force: true });
for (const name of names) {
  const dir = mkdtempSync(join(tmpdir(), "patina-release-"));
  try {
    await Promise.resolve(STEPS.get(name)(dir));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
writeChecksums(out);
