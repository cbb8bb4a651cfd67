/** Debian packages with the real scripts and units of a release, but without programs. */
import { execFileSync } from "node:child_process";
import { needs, needsAll, type SkipOptions } from "@patina/base/testing";
import { needsSystemdHosts, type Release, type SystemdHost } from "@patina/testkit";
import { archiveOf } from "../releases/facts.ts";

/** Builds the version `$2` from the directory `$1`. Its units run the programs of the checkout. */
const PACK = String.raw`pack() {
  mkdir -p "$2"/{DEBIAN,lib/systemd/system,usr/lib/patina/package}
  cp "$1"/debian/{postinst,prerm,postrm} "$2/DEBIAN"
  cp "$1"/systemd/*.service "$2/lib/systemd/system"
  cp -r "$1" "$2/usr/lib/patina/package/infra"
  printf 'Package: patina\nVersion: %s\nArchitecture: all\nMaintainer: Patina\nDescription: Patina\n' "$2" >"$2/DEBIAN/control"
  chmod -R u=rwX,go=rX "$2" && dpkg-deb --build "$2" "$2.deb"
}`;

export function needsScriptPackages(): SkipOptions {
  return needsAll(needs("xz"), needsSystemdHosts());
}

/** Leaves `1.deb` for this release and `2.deb` for the checkout in root's home directory. */
export async function packScripts(host: SystemdHost, release: Release): Promise<void> {
  await unpackAt(host, release, "./infra");
  await host.run(`${PACK}\npack infra 1 && pack /opt/patina/infra 2`);
}

/** Unpacks a recording with its owners and modes. `flags` are more arguments for `tar`. */
export async function unpackAt(host: SystemdHost, recording: string, flags: string): Promise<void> {
  const tar = execFileSync("xz", ["--decompress", "--stdout", archiveOf(recording)], { maxBuffer: Infinity });
  await host.run(`base64 --decode | tar --extract ${flags}`, { input: tar.toString("base64") });
}
