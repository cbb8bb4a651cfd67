/**
 * `npm run release [-- STEP…]` builds the packages into release/ and tries them. Without a step it does all of them, which needs root,
 * debootstrap, dpkg-dev, lintian, Podman and QEMU. A Node release, such as `26.0.0`, is a step that runs the tour on it.
 *
 * `--node FILE` names Node's own archive for one processor, which then replaces the pinned copy in the packages.
 */
import { chmodSync, cpSync, existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { layOutDebian, packDebian } from "./debian.mjs";
import { openNodeArchive } from "./node-archive.mjs";
import { fetchNode, NODES, PACKAGED_NODE, pinnedNode } from "./nodes.mjs";
import { CHECKSUMS, packArchive, packClient, packNpm, writeChecksums } from "./packages.mjs";
import { out, RELEASE_TESTS, root, run, say } from "./run.mjs";
import { tryArchive } from "./try-archive.mjs";
import { tryArm64 } from "./try-arm64.mjs";
import { tryClient } from "./try-client.mjs";
import { tryImage } from "./try-image.mjs";
import { tryLikeMacos } from "./try-macos.mjs";
import { emptyProject, tryGlobal, tryInstalled, withoutPrivileges } from "./try-npm.mjs";
import { BOOTABLE, trySystemd } from "./try-systemd.mjs";

const PROCESSORS = ["x64", "arm64"];
/** Node.js needs this package, which a bare Debian lacks. */
const NODE_LIBRARY = "libatomic1";
/** The Node.js for the packages, by processor. */
const nodes = new Map();
const nodesDir = mkdtempSync(join(tmpdir(), "patina-nodes-"));
chmodSync(nodesDir, 0o755); // Some tests run this Node.js as another user.
process.once("exit", () => rmSync(nodesDir, { recursive: true, force: true }));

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
  ["deb", () => sayPacked(packDebian(debianTree(), 1, out), process.arch)],
  ["lintian", lintDebian],
  ["chroot", tryDebian],
  ["systemd", (dir) => trySystemd(debian("bookworm-systemd", BOOTABLE), packDebian(debianTree(), 1, dir), dir)],
  ["image", (dir) => tryImage(debian("bookworm"), nodeFor(process.arch).dir, dir)],
]);

function tour(release) {
  const node = join(fetchNode(release), "bin/node");
  run(node, ["ops/cli/bin/patina.js", "tour"]);
  say(`ok   the tour on Node ${run(node, ["--version"])}`);
}

/** `npm test` runs on this computer's Node. The packages bring another one. */
function runTests() {
  const bin = join(nodeFor(process.arch).dir, "bin");
  const env = { PATH: bin + delimiter + process.env["PATH"] };
  // Enrolment needs several loopback addresses, so it cannot be among the tests that also run as on macOS.
  const printed = run(join(bin, "node"), [...RELEASE_TESTS, "security/enrol.slow"], { env });
  say(`ok   the tests on Node ${run(join(bin, "node"), ["--version"])}: ${printed.split("\n").at(-1)}`);
}

function nodeFor(arch) {
  if (!nodes.has(arch)) nodes.set(arch, pinnedNode(arch, join(nodesDir, arch)));
  return nodes.get(arch);
}

function sayPacked(file, arch) {
  const { version, origin } = nodeFor(arch);
  const untested = version === PACKAGED_NODE.version ? "" : `. Patina's tests use ${PACKAGED_NODE.version}`;
  say(`ok   ${file}, with Node ${version} from ${origin}${untested}`);
}

function archiveFor(arch, dir) {
  return packArchive(packNpm(), nodeFor(arch), dir);
}

/** Builds what installers download without trying it, which needs no root. */
function packDownloads(dir) {
  for (const arch of PROCESSORS) sayPacked(archiveFor(arch, dir), arch);
  say(`ok   ${packClient(join(dir, "client"))}`);
}

async function tryNpmPackage(dir) {
  cpSync(packNpm(), join(dir, "patina.tgz"));
  await tryInstalled("../patina.tgz", emptyProject(join(dir, "project")), withoutPrivileges(dir));
}

function debianTree() {
  return layOutDebian(packNpm(), nodeFor(process.arch));
}

/** Returns a directory with a bare Debian and these packages. The next run uses it again. */
function debian(name, packages = "passwd") {
  const bare = join(out, `${name}+${NODE_LIBRARY}`);
  if (!existsSync(bare)) {
    run("debootstrap", ["--variant=minbase", `--include=${packages},${NODE_LIBRARY}`, "bookworm", `${bare}.new`]);
    renameSync(`${bare}.new`, bare);
  }
  return bare;
}

function lintDebian(dir) {
  const printed = run("lintian", ["--allow-root", "--fail-on=error", packDebian(debianTree(), 1, dir)]);
  say(`${printed}\nok   lintian finds no error without an override`.trimStart());
}

function tryDebian(dir) {
  run("cp", ["-a", `${debian("bookworm")}/.`, dir]);
  const tree = debianTree();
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

/** A run that was given Node's own build must not put the pinned copy into any of its packages. */
function openArchives(files, steps) {
  for (const [at, file] of files.entries()) {
    // npm runs its scripts in the root of the checkout.
    const node = openNodeArchive(resolve(process.env["INIT_CWD"] ?? ".", file), join(nodesDir, String(at)));
    if (nodes.has(node.arch)) throw new Error(`--node names two archives for ${node.arch}. Pass only one.`);
    nodes.set(node.arch, node);
  }
  const needed = steps.includes("downloads") || steps.includes("arm64") ? PROCESSORS : [process.arch];
  const missing = needed.find((arch) => !nodes.has(arch));
  if (missing === undefined) return;
  const file = `node-v${PACKAGED_NODE.version}-linux-${missing}.tar.xz`;
  throw new Error(`These steps also need Node.js for ${missing}. Pass --node again, with a file such as ${file}.`);
}

/** Returns the names of the steps to run. */
function readArguments() {
  const options = /** @type {const} */ ({ node: { type: "string", multiple: true } });
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const unknown = positionals.find((name) => !STEPS.has(name));
  if (unknown !== undefined) throw new Error(`There is no step ${unknown}.`);
  const steps = positionals.length > 0 ? positionals : [...STEPS.keys()];
  if (values.node !== undefined) openArchives(values.node, steps);
  return steps;
}

let names;
try {
  names = readArguments();
} catch (error) {
  const usage = `usage: npm run release -- [--node FILE]… [${[...STEPS.keys()].join("] [")}]`;
  process.stderr.write(`${error.message}\n${usage}\n`);
  process.exit(2);
}
// Each run packs anew, and a package whose trial has failed must not look released.
rmSync(join(out, CHECKSUMS), { force: true });
for (const name of names) {
  const dir = mkdtempSync(join(tmpdir(), "patina-release-"));
  try {
    await Promise.resolve(STEPS.get(name)?.(dir));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
writeChecksums(out);
