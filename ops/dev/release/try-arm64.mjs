/**
 * Runs one agent from the archive for arm64 under QEMU. It needs Linux 6.7, where a user namespace can have its own list of emulators, and Debian's
 * qemu-user, libc6-arm64-cross, libatomic1-arm64-cross and libstdc++6-arm64-cross.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { run, say } from "./run.mjs";

/** The start of an ELF program for arm64, and which of its bits count. */
const MAGIC = String.raw`\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00`;
const MASK = String.raw`\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff`;
/** An agent starts further processes of Node, so the kernel itself has to know the emulator. */
const ENTER =
  'mount -t binfmt_misc none "$1" && printf %s "$2" > "$1/register" && ip link set lo up && shift 2 && exec "$@"';
const WITHIN = "15m";

/** `dir` is for temporary files. */
export function tryArm64(archive, dir) {
  const [cwd, emulators] = [join(dir, "unpacked"), join(dir, "emulators")];
  for (const path of [cwd, emulators]) mkdirSync(path);
  run("tar", ["-xzf", archive, "-C", cwd, "--strip-components=1"]);
  const emulator = `:arm64:M::${MAGIC}:${MASK}:/usr/bin/qemu-aarch64:`;
  const namespaces = ["--map-root-user", "--mount", "--net", "--pid", "--mount-proc", "--fork", "--kill-child"];
  const script = ["timeout", WITHIN, "bash", fileURLToPath(new URL("try-arm64.sh", import.meta.url))];
  const env = { QEMU_LD_PREFIX: "/usr/aarch64-linux-gnu" };
  run("unshare", [...namespaces, "sh", "-c", ENTER, "sh", emulators, emulator, ...script], { cwd, env });
  say(`ok   ${archive}: under QEMU, one agent takes a row, restarts, and answers a query and a lookup`);
}
