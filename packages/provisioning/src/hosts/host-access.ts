/**
 * Sets the group and permissions of the files in /etc/patina during `patina join`. Agents run as unprivileged users,
 * and must be able to read their configuration and keys. If a worker and a router share the host, each can read only
 * its own secrets.
 */
import { chmodSync, chownSync, existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { messageOf, must } from "@patina/base";
import { type Finding, note } from "../finding.js";
import { groupsOf, isSharedHost, ROUTER_USER, USER } from "./agent-user.js";

/** Matches the paths that an agent reads. All paths here are relative to /etc/patina. */
const FOR_AGENTS = /^tls\b|\.toml$/;
/** Matches the paths that get the router's group. All other paths get the worker's group. */
const FOR_THE_ROUTER = /^global\.|^tls\/(global|regions)(\/|$)/;
/** The directories that both agents must be able to enter. The empty path is /etc/patina itself. */
const COMMON_DIRECTORIES = ["", "tls"];
const GROUP_BITS = 0o070;
const OTHERS_BITS = 0o007;

/**
 * Lets each agent's group read its configuration and keys. `join` writes these files as root, possibly with a
 * restrictive umask.
 */
export function grantAgentsReadAccess(etc: string): void {
  const isShared = isSharedHost();
  const groupOf = (user: string): number => must(groupsOf(user)[0], `the group of ${user}`);
  const workerGid = groupOf(USER);
  const routerGid = groupOf(isShared ? ROUTER_USER : USER);
  const names = readdirSync(etc, { recursive: true, encoding: "utf8" }).filter((name) => FOR_AGENTS.test(name));
  for (const name of ["", ...names]) {
    const path = join(etc, name);
    const stats = statSync(path);
    // Apply `g+rx` to a directory, and `g+r` to a file.
    let mode = (stats.mode & 0o777) | (stats.isDirectory() ? 0o050 : 0o040);
    // On a shared host, a common directory has the worker's group, so the router needs `o+x` to enter it. A `.toml`
    // file may contain secrets, so `o-rwx` hides it from the other agent. The remaining files need no change: keys are
    // already private, and other programs may need the certificates.
    if (isShared && COMMON_DIRECTORIES.includes(name)) mode |= 0o001;
    else if (isShared && name.endsWith(".toml")) mode &= ~OTHERS_BITS;
    chownSync(path, stats.uid, FOR_THE_ROUTER.test(name) ? routerGid : workerGid);
    chmodSync(path, mode);
  }
}

/**
 * Makes the environment files private, since they may hold secrets. systemd reads them as root, so no agent needs
 * access. Group access is tolerated unless two agents share the host. Returns a note for the operator about each file
 * that was too open.
 */
export function restrictEnvironmentFiles(etc: string, isShared = isSharedHost()): Finding[] {
  const forbidden = isShared ? GROUP_BITS | OTHERS_BITS : OTHERS_BITS;
  const names = readdirSync(etc);
  const clusters = names.flatMap((name) => /^([^.]+)\.toml$/.exec(name)?.[1] ?? []);
  const paths = clusters.flatMap((cluster) => [join(etc, `${cluster}.env`), join(etc, `${cluster}.register.env`)]);
  return paths
    .filter((path) => existsSync(path) && (statSync(path).mode & forbidden) !== 0)
    .map((path) => {
      try {
        chmodSync(path, 0o600);
        return note("environment", `${path} was open to other users, and is now private`);
      } catch (thrown) {
        const text = `${path} is open to other users: ${messageOf(thrown)}`;
        return { ...note("environment", text), hint: `As its owner, run \`chmod 600 ${path}\`.` };
      }
    });
}
