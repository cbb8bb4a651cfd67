/** Opens an archive that someone has downloaded from nodejs.org, so that the packages can contain Node's own build. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { PACKAGED_NODE, unpack } from "./nodes.mjs";

/** The values of `e_machine` in the header of a Linux program. */
const PROCESSORS = { 62: "x64", 183: "arm64" };
const MACHINE_OFFSET = 18;
/** A build for musl names its own loader in the first bytes of the program. */
const HEADER_BYTES = 4096;
const MAJOR = PACKAGED_NODE.version.split(".")[0];
const REMEDY = `Pass a file such as node-v${PACKAGED_NODE.version}-linux-x64.tar.xz from nodejs.org.`;

/** Unpacks the archive into the new directory `dir`. The contents decide what it is, since the file may have been renamed. */
export function openNodeArchive(file, dir) {
  const refuse = (reason, cause) => new Error(`${file} ${reason}. ${REMEDY}`, { cause });
  if (!existsSync(file)) throw refuse("does not exist");
  try {
    unpack(file, dir);
  } catch (cause) {
    throw refuse(`cannot be unpacked (${cause.message.split("\n")[1]})`, cause);
  }
  const missing = ["bin/node", "LICENSE", "include/node/node_version.h"].find((path) => !existsSync(join(dir, path)));
  if (missing !== undefined) throw refuse(`has no ${missing}`);
  const [version, arch] = [versionIn(dir), processorOf(readFileSync(join(dir, "bin/node")).subarray(0, HEADER_BYTES))];
  if (arch === undefined) throw refuse("is not a build for Linux with glibc on x64 or arm64");
  if (version.split(".")[0] !== MAJOR) throw refuse(`has Node.js ${version}, but the packages need version ${MAJOR}`);
  const sha256 = createHash("sha256").update(readFileSync(file)).digest("hex");
  return { dir, arch, version, origin: `${basename(file)} with the SHA-256 checksum ${sha256}` };
}

/** Reads the headers, since the binary may be for another processor. */
function versionIn(node) {
  const header = readFileSync(join(node, "include/node/node_version.h"), "utf8");
  const partOf = (name) => new RegExp(`^#define NODE_${name}_VERSION (\\d+)`, "m").exec(header)?.[1] ?? "?";
  return ["MAJOR", "MINOR", "PATCH"].map(partOf).join(".");
}

function processorOf(header) {
  const isLinux = header.toString("latin1", 0, 4) === "\x7fELF" && !header.includes("ld-musl");
  return isLinux ? PROCESSORS[header.readUInt16LE(MACHINE_OFFSET)] : undefined;
}
