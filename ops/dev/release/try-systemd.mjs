/** Boots Debian in QEMU, without a network, and runs the packaged agent under its units on mounted disks. */
import assert from "node:assert/strict";
import { cpSync, globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run, say } from "./run.mjs";

/** For `debootstrap`. */
export const BOOTABLE = "systemd,systemd-sysv,udev,dbus,curl,linux-image-cloud-amd64";
/** Without hardware support, the first boot takes several minutes. */
const BOOT_WITHIN_MS = 3_600_000;
const RELEASED_UNIT = "b5eda3d:infra/systemd/patina-regional@.service";
const FSTAB = "/dev/vdb /var/lib/patina ext4 defaults 0 0\n/dev/vdc /mnt/store ext4 defaults 0 0\n";
const TRYING = `[Service]
Type=exec
ExecStart=/bin/bash /try.sh
StandardOutput=tty
TTYPath=/dev/ttyS1
`;

/** `system` is a directory with Debian, which stays as it is. */
export function trySystemd(system, deb, dir) {
  const tree = join(dir, "tree");
  run("cp", ["-a", system, tree]);
  cpSync(deb, join(tree, "patina.deb"));
  cpSync(new URL("try-systemd.sh", import.meta.url), join(tree, "try.sh"));
  writeFileSync(join(tree, "released.service"), run("git", ["show", RELEASED_UNIT]));
  writeFileSync(join(tree, "etc/fstab"), FSTAB);
  for (const path of ["var/lib/patina", "mnt/store"]) mkdirSync(join(tree, path));
  writeFileSync(join(tree, "etc/systemd/system/try.service"), TRYING);
  const disks = ["root", "data", "store"].flatMap((name) => {
    run("mke2fs", ["-q", "-t", "ext4", ...(name === "root" ? ["-d", tree] : []), join(dir, name), "3G"]);
    return ["-drive", `file=${join(dir, name)},format=raw,if=virtio,cache=unsafe`];
  });
  const boot = (start) => globSync(join(tree, `boot/${start}*`))[0];
  const machine = [
    "-accel",
    "tcg",
    "-cpu",
    "max",
    "-m",
    "2G",
    "-nic",
    "none",
    "-display",
    "none",
    "-no-reboot",
    ...disks,
  ];
  const kernel = [
    "-kernel",
    boot("vmlinuz"),
    "-initrd",
    boot("initrd"),
    "-append",
    "root=/dev/vda rw console=ttyS0 panic=1 systemd.wants=try.service",
  ];
  for (const name of ["first", "second"]) {
    const serial = ["-serial", `file:${join(dir, "console")}`, "-serial", `file:${join(dir, name)}`];
    run("qemu-system-x86_64", [...machine, ...kernel, ...serial], { timeout: BOOT_WITHIN_MS });
    const said = run("tail", ["-n", "120", join(dir, name)]);
    assert.match(said, new RegExp(`^PASSED ${name}`, "m"), said || run("tail", ["-n", "60", join(dir, "console")]));
  }
  say(
    "ok   under systemd, the agent moves its data to a mounted disk, checkpoints to another, and returns after a reboot",
  );
}
