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

export interface Software {
  /** Further Debian packages that are installed. */
  readonly packages?: readonly string[];
  /** Packages that are only downloaded, so that `apt-get install` works on a host without a way out. */
  readonly installable?: readonly string[];
}

/** Each choice of software has its own system. */
export async function debianRoot({ packages = [], installable = [] }: Software): Promise<string> {
  const kept = [[ROOT, ...packages].join("+"), ...installable].join("_");
  if (existsSync(kept)) return kept;
  mkdirSync(dirname(kept), { recursive: true });
  const unfinished = mkdtempSync(`${kept}.`);
  const root = join(unfinished, "root");
  try {
    // The mount namespace keeps debootstrap's mounts out of the directory that is deleted below.
    const debootstrap = [
      "debootstrap",
      "--variant=minbase",
      `--include=${[PACKAGES, ...packages].join()}`,
      "bookworm",
      root,
    ];
    await outputOf(runCommand("unshare", ["--mount", ...debootstrap]));
    if (installable.length > 0) {
      const download = 'apt-get update && apt-get install --yes --download-only "$@"';
      await outputOf(runCommand("chroot", [root, "sh", "-c", download, "sh", ...installable]));
    }
    if (!existsSync(kept)) renameSync(root, kept);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return kept;
}
