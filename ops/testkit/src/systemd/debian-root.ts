/** The Debian system that every systemd host starts from. It is downloaded once, and kept beside the other test programs. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { outputOf, runCommand } from "../processes/commands.js";

const ROOT = join(homedir(), ".cache/patina-test-programs/bookworm-systemd");
/** The hosts are booted by their own `systemd-nspawn`, so this computer needs no systemd. */
const PACKAGES = "systemd,systemd-sysv,systemd-container,dbus,iproute2,curl";

export function hasDebianRoot(): boolean {
  return existsSync(ROOT);
}

export async function debianRoot(): Promise<string> {
  if (hasDebianRoot()) return ROOT;
  mkdirSync(dirname(ROOT), { recursive: true });
  const unfinished = mkdtempSync(`${ROOT}.`);
  const root = join(unfinished, "root");
  try {
    // The mount namespace keeps debootstrap's mounts out of the directory that is deleted below.
    const debootstrap = ["debootstrap", "--variant=minbase", `--include=${PACKAGES}`, "bookworm", root];
    await outputOf(runCommand("unshare", ["--mount", ...debootstrap]));
    if (!hasDebianRoot()) renameSync(root, ROOT);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return ROOT;
}
