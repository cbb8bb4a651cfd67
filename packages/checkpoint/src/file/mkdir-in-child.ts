/**
 * Several Unix users may share a folder of checkpoints, so a new folder in it needs a particular owner and mode.
 * This file runs `mkdir` in a child process that already has the right user and umask. The folder then never has the
 * wrong permissions, even after a crash or for a concurrent writer.
 *
 * This process cannot do the same itself. Changing its umask would affect all its threads. A chmod(2) afterwards could
 * not keep the setgid bit, because Patina's systemd units set `RestrictSUIDSGID=`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { type Access, modesOf } from "./access.ts";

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
  // `owner` is set only when root creates a folder inside another user's folder.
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
