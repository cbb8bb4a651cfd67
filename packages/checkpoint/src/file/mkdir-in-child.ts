/**
 * Creates a folder of a checkpoint store in a child process that already has the right umask and user.
 *
 * The child needs only one system call, so the folder never has the wrong permissions, even after a crash or for a
 * concurrent writer. This process cannot do the same: its umask applies to all its threads, and under the systemd
 * units' `RestrictSUIDSGID=`, a later chmod(2) cannot keep the setgid bit.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { type Access, modesOf } from "./access.js";

/** The path under which the child finds the fourth entry of its `stdio`. */
const INHERITED_FOLDER = "/proc/self/fd/3";

interface ParentFolder {
  readonly path: string;
  /** If the folder is open, the child inherits this descriptor, and uses it instead of the path. */
  readonly handle: { readonly fd: number } | undefined;
}

/** Returns false if the folder was not created. */
export async function mkdirInChild({ path, handle }: ParentFolder, name: string, access: Access): Promise<boolean> {
  const script = `umask ${modesOf(access).umask} && exec mkdir -- "$0"`;
  const target = join(handle === undefined ? path : INHERITED_FOLDER, name);
  const user = access.owner === undefined ? {} : { uid: access.owner, gid: access.gid, env: {} };
  try {
    const child = spawn("/bin/sh", ["-c", script, target], {
      ...user,
      stdio: ["ignore", "ignore", "ignore", ...(handle === undefined ? [] : [handle.fd])],
    });
    const [exitCode] = await once(child, "exit");
    return exitCode === 0;
  } catch {
    return false; // The caller retries in this process, which also reveals the cause.
  }
}
