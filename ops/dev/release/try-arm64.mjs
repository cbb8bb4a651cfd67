/**
 * Runs the tour with Node for arm64 under QEMU. It needs Linux 6.7, where a user namespace can have its own list of emulators, and Debian's
 * qemu-user, libc6-arm64-cross and libstdc++6-arm64-cross.
 */
import { join } from "node:path";
import { run, say } from "./run.mjs";

/** The start of an ELF program for arm64, and which of its bits count. */
const MAGIC = String.raw`\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00`;
const MASK = String.raw`\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff`;
/** The tour starts further processes of Node, so the kernel itself has to know the emulator. */
const ENTER =
  'mount -t binfmt_misc none "$1" && printf %s "$2" > "$1/register" && ip link set lo up && shift 2 && exec "$@"';

/** `node` is the directory of a release of Node for arm64, and `dir` an empty directory. */
export function tryArm64(node, dir) {
  const emulator = `:arm64:M::${MAGIC}:${MASK}:/usr/bin/qemu-aarch64:`;
  const inside = [
    "--map-root-user",
    "--mount",
    "--net",
    "sh",
    "-c",
    ENTER,
    "sh",
    dir,
    emulator,
    join(node, "bin/node"),
  ];
  const emulated = (...args) =>
    run("unshare", [...inside, ...args], { env: { QEMU_LD_PREFIX: "/usr/aarch64-linux-gnu" } });
  emulated("ops/cli/bin/patina.js", "tour");
  say(`ok   the tour under QEMU, on Node ${emulated("-p", "process.version + ' for ' + process.arch")}`);
}
