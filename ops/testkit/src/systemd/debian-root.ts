/** The Debian system that every systemd host starts from. It is downloaded once, and kept beside the other test programs. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { outputOf, runCommand } from "../processes/commands.ts";

const CACHE = join(homedir(), ".cache/patina-test-programs");
/** The hosts are booted by Debian 12's `systemd-nspawn`, so this computer needs no systemd. */
const PACKAGES = "systemd,systemd-sysv,systemd-container,dbus,iproute2,curl";

/** Node.js needs this package, which a bare Debian lacks. */
const NODE_LIBRARY = "libatomic1";

export function hasDebianRoot(): boolean {
  return existsSync(join(CACHE, `bookworm-systemd+${NODE_LIBRARY}`));
}

export interface Software {
  /** Debian 12, which is the default, Debian 13, or the next release as it was on the day of the download. */
  readonly suite?: "bookworm" | "trixie" | "testing";
  /** Further Debian packages that are installed. */
  readonly packages?: readonly string[];
  /** Packages that are only downloaded, so that `apt-get install` works on a host without a way out. */
  readonly installable?: readonly string[];
}

/** Each choice of software has its own system. On a bare one, whatever installs Patina has to install its library too. */
export async function debianRoot(software: Software, isBare = false): Promise<string> {
  const { suite = "bookworm" } = software;
  const packages = [...(isBare ? [] : [NODE_LIBRARY]), ...(software.packages ?? [])];
  const installable = [...(isBare ? [NODE_LIBRARY] : []), ...(software.installable ?? [])];
  const kept = [[join(CACHE, `${suite}-systemd`), ...packages].join("+"), ...installable].join("_");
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
      suite,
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
