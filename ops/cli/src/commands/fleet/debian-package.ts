/**
 * Reads Patina's Debian package on the workstation, and builds the script that installs it on a host. The package is
 * read without `dpkg-deb`, which a workstation may lack.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { AppError, messageOf } from "@patina/base";
import type { Step } from "./ssh.ts";

export interface PackageIdentity {
  /** Patina's version, such as `0.7.0`. */
  readonly version: string;
  readonly architecture: string;
  /** The SHA-256 of the package's list of checksums, which dpkg keeps. It tells two builds of one version apart. */
  readonly build: string;
}

export interface DebianPackage extends PackageIdentity {
  readonly bytes: Buffer;
}

const AR_MAGIC = "!<arch>\n";
const DEBIAN_MAGIC = `${AR_MAGIC}debian-binary`;
const CONTROL_BYTES_MAX = 64 << 20;
/** A host that has just booted may still be installing updates. */
const APT_LOCK_SECONDS = 120;
const APT_FLAGS = `-qq -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=${APT_LOCK_SECONDS}`;

/** Where the header of an archive's entry has the name and the size, and the multiple to which contents are padded. */
const AR = { headerBytes: 60, nameEnd: 16, sizeStart: 48, sizeEnd: 58, radix: 10, padding: 2 };
const TAR = { headerBytes: 512, nameEnd: 100, sizeStart: 124, sizeEnd: 136, radix: 8, padding: 512 };

/** Throws `bad-request` unless the file is a Debian package. `argument` is what the user has given the path as. */
export function readDebianFile(path: string, argument: string, hint: string): Buffer {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (cause) {
    throw new AppError("bad-request", `${argument}: ${messageOf(cause)}`, { cause, hint });
  }
  if (bytes.toString("latin1", 0, DEBIAN_MAGIC.length) !== DEBIAN_MAGIC)
    throw new AppError("bad-request", `${argument}: ${path} is not a Debian package`, { hint });
  return bytes;
}

/** Throws `bad-request` unless the file is a complete package of Patina. */
export function readPatinaPackage(path: string): DebianPackage {
  const hint = "Name the .deb file that `npm run release -- deb` has built.";
  const bytes = readDebianFile(path, "the package", hint);
  try {
    return { ...identityOf(bytes), bytes };
  } catch (cause) {
    throw new AppError("bad-request", `${path} is not a usable package of Patina: ${messageOf(cause)}`, {
      cause,
      hint,
    });
  }
}

function identityOf(bytes: Buffer): PackageIdentity {
  const parts = entriesOf(bytes.subarray(AR_MAGIC.length), AR);
  const packed = parts.get("control.tar.gz");
  if (packed === undefined) throw new Error("it has no control.tar.gz");
  const files = entriesOf(gunzipSync(packed, { maxOutputLength: CONTROL_BYTES_MAX }), TAR);
  const field = (name: string): string =>
    new RegExp(`^${name}: (.+)$`, "m").exec(files.get("control")?.toString() ?? "")?.[1] ?? "";
  if (field("Package") !== "patina") throw new Error(`its name is "${field("Package")}"`);
  const [version, checksums] = [versionOf(field("Version")), files.get("md5sums")];
  if (version === undefined || checksums === undefined) throw new Error("it lacks its version or its checksums");
  return { version, architecture: field("Architecture"), build: sha256(checksums) };
}

/** Returns Patina's version within a Debian version such as `0.7.0-1`. */
export function versionOf(debianVersion: string): string | undefined {
  return /^\d+\.\d+\.\d+/.exec(debianVersion)?.[0];
}

function entriesOf(archive: Buffer, format: typeof AR): Map<string, Buffer> {
  const entries = new Map<string, Buffer>();
  // A tar archive ends with blocks of zeros.
  for (let at = 0; at < archive.length && archive[at] !== 0;) {
    const text = (start: number, end: number): string =>
      archive.toString("latin1", at + start, at + end).replaceAll("\0", "");
    const size = Number.parseInt(text(format.sizeStart, format.sizeEnd), format.radix);
    const start = at + format.headerBytes;
    if (!(size >= 0 && start + size <= archive.length)) throw new Error("it is truncated or damaged");
    entries.set(text(0, format.nameEnd).replaceAll(/^\.\/|\/? *$/g, ""), archive.subarray(start, start + size));
    at = start + Math.ceil(size / format.padding) * format.padding;
  }
  return entries;
}

function sha256(bytes: Buffer): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/**
 * Returns the start of a script, which creates the directory `$tmp`, by default in /tmp, until the script ends. It is
 * world-readable, because apt reads a package as an unprivileged user.
 */
export function temporaryDirScript(parent = ""): string {
  return `set -e; tmp=$(mktemp -d -p "${parent}"); trap 'rm -rf "$tmp"' EXIT; trap 'exit 1' HUP PIPE TERM; chmod 755 "$tmp"`;
}

/** Returns a script that saves standard input as `$deb`. To that script, a lost connection looks like the input's end. */
export function receiveScript(bytes: Buffer): string {
  return `deb=$tmp/patina.deb; cat >"$deb"; chmod 644 "$deb"; echo "${sha256(bytes)}  $deb" | sha256sum --check --quiet`;
}

/** After a power cut during an installation, apt refuses to run until dpkg has replayed its journal. */
const REPLAY_JOURNAL = '[ -z "$(ls /var/lib/dpkg/updates)" ] || dpkg --configure patina >/dev/null 2>&1 || true';

/**
 * Returns a script that downloads the packages that `$deb` needs and the host lacks, but does not install them. It sets
 * `$missing` to their names, and `$arch` to the host's architecture. A new host may have no package lists yet.
 */
export function fetchDependenciesScript(): string {
  const needed = `dpkg-deb --field "$deb" Depends | tr , '\\n' | sed 's/^ *//; s/ .*//'`;
  const states = `dpkg-query --show --showformat '\${db:Status-Status} \${Architecture}\\n' "$name" 2>/dev/null`;
  const download = `apt-get install ${APT_FLAGS} --download-only $missing >&2`;
  return [
    "arch=$(dpkg --print-architecture); missing=",
    `for name in $(${needed}); do ${states} | grep -qxE "installed ($arch|all)" || missing="$missing $name"; done`,
    `if [ -n "$missing" ]; then ${REPLAY_JOURNAL}`,
    `${download} 2>/dev/null || { apt-get update -qq >&2 || true; ${download}; }; fi`,
  ].join("; ");
}

/** With `replacesAny`, the package also replaces a later version, or another build of the same version. */
export function installStep(bytes: Buffer, { replacesAny = false } = {}): Step {
  const flags = replacesAny ? " --allow-downgrades --reinstall" : "";
  const install = `DEBIAN_FRONTEND=noninteractive apt-get install ${APT_FLAGS}`;
  const script = [
    temporaryDirScript(),
    receiveScript(bytes),
    REPLAY_JOURNAL,
    fetchDependenciesScript(),
    // apt cannot replace a package that is only unpacked because it lacks a dependency, so the dependencies come first.
    `install() { [ -z "$missing" ] || ${install} --mark-auto $missing || true; ${install}${flags} "$deb"; }`,
    // If apt wrote to the connection, losing it would kill dpkg halfway.
    'status=0; install >"$tmp/log" 2>&1 || status=$?',
    'cat "$tmp/log"; exit $status',
  ];
  return { what: "installing the package", script: script.join("; "), input: bytes };
}
