/**
 * Records a worker that a release's package has set up under a real systemd, with the files' owners and modes:
 * `node ops/e2e/src/releases/record-installed.ts COMMIT`. The package has the release's scripts, units and programs.
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { buildRelease, SystemdHosts } from "@patina/testkit";
import { archiveOf } from "./facts.ts";

const commit = process.argv[2] ?? "";
const release = buildRelease(commit);
const hosts = await SystemdHosts.start(["iad-1"]);
try {
  const host = hosts.host("iad-1");
  const programs = host.pathOf("/usr/lib/patina-release");
  execFileSync("cp", ["--archive", "--no-target-directory", `${release}/`, programs]);
  execFileSync("cp", ["--archive", "--dereference", "--remove-destination", `${release}/node`, `${programs}/node`]);
  execFileSync("sh", ["-c", 'rm "$1/native" && cp -aL "$0/native" "$1/native"', release, programs]);
  // This computer's compiler has built SQLite, and may be newer than Debian's.
  const library = String(execFileSync("g++", ["-print-file-name=libstdc++.so.6"])).trim();
  execFileSync("cp", ["-L", "--remove-destination", library, host.pathOf("/usr/lib/x86_64-linux-gnu/libstdc++.so.6")]);
  process.stdout.write(
    await host.run(String.raw`chmod -R go+rX /usr/lib/patina-release && cd /usr/lib/patina-release
    mkdir -p /root/1/{DEBIAN,lib/systemd/system,usr/bin,usr/lib/patina/package}
    cp infra/debian/{postinst,prerm,postrm} /root/1/DEBIAN
    cp infra/debian/patina /root/1/usr/bin
    for unit in infra/systemd/*.service; do
      sed 's|/usr/bin/node|/usr/lib/patina/current/node|g; s|/opt/patina|/usr/lib/patina/current|g' $unit >/root/1/lib/systemd/system/$(basename $unit)
    done
    ln -s $PWD/* /root/1/usr/lib/patina/package
    cd && printf 'Package: patina\nVersion: 1\nArchitecture: all\nMaintainer: Patina\nDescription: Patina\n' >1/DEBIAN/control
    chmod -R u=rwX,go=rX 1 && dpkg-deb --build 1 1.deb && rm /usr/local/bin/patina && dpkg --install 1.deb
    patina --version
    install --directory --owner patina --group patina --mode 700 /var/lib/patina-checkpoints
    patina fleet init iad --checkpoints file:///var/lib/patina-checkpoints
    patina fleet add iad iad-1 --address ${host.address}
    (umask 077; patina join - <iad-1.machine)
    export PATINA_FLEET=/root/patina-fleet PATINA_IDENTITY=/root/patina-fleet/operator
    patina exec --region iad "INSERT INTO machines (id, app, state) VALUES ('kept', 'shop', 'started')"
    patina checkpoint create --region iad
    systemctl stop patina-drain@iad patina-regional@iad
    tar --create --sort=name --exclude='*.sock' --file /root/host.tar --directory / etc/patina $(cd / && echo var/lib/patina*)
    tar --list --verbose --file /root/host.tar`),
  );
  writeFileSync(archiveOf(`${commit}-installed`), execFileSync("xz", ["--stdout", host.pathOf("/root/host.tar")]), {
    flag: "wx",
  });
} finally {
  await hosts.stop();
}
