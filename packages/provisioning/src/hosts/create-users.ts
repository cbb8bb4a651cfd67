/**
 * Creates the Unix users that Patina's systemd units run as, for `patina join`. Agents normally run as `patina`. If a
 * router shares its host with a worker, it runs as `patina-router`, so that neither agent can read the other's keys.
 *
 * Hiding paths in the units would not be enough, because one user's processes reach each other's files through /proc.
 */
import { execFileSync } from "node:child_process";
import { statSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { isSharedWithGroup } from "@patina/checkpoint";
import { loadConfig } from "@patina/daemon";
import { writePublic } from "@patina/system";
import { ROUTER_USER, USER, hasUser, ROUTER_DROP_IN, groupsOf } from "./agent-user.ts";
import { writtenDirs, writingKeys } from "./unit-paths.ts";

const ROUTER_DROP_IN_TEXT = `# Written by \`patina join\`, because this router shares its host with a worker.
[Service]
User=${ROUTER_USER}
Environment=AGENT_USER=${ROUTER_USER}
`;

/** Creates the system user that the units run as, unless it already exists. */
export function createUser(name = USER): void {
  try {
    if (!hasUser(name)) execFileSync("useradd", ["--system", "--user-group", "--shell", "/usr/sbin/nologin", name]);
  } catch (cause) {
    const hint = "Run this as root.";
    throw new AppError("config-invalid", `cannot create the user ${name}: ${messageOf(cause)}`, { cause, hint });
  }
}

/**
 * Makes a router on a worker's host run as its own user. That user joins the groups through which the worker accesses
 * shared directories, such as a checkpoint store. Needs root.
 */
export function giveRouterOwnUser(config: string, env: NodeJS.ProcessEnv): void {
  createUser(ROUTER_USER);
  writePublic(ROUTER_DROP_IN, ROUTER_DROP_IN_TEXT);
  execFileSync("systemctl", ["daemon-reload"]);
  // The worker's primary group can use its socket, so the router never gets that one.
  const [, ...groups] = groupsOf(USER);
  for (const gid of sharingGroups(config, env))
    if (groups.includes(gid)) execFileSync("usermod", ["--append", "--groups", String(gid), ROUTER_USER]);
}

/** Returns the group ids of those directories that the agent writes to, and that are shared with their group. */
function sharingGroups(config: string, env: NodeJS.ProcessEnv): number[] {
  try {
    const dirs = writtenDirs(loadConfig(config, env, writingKeys));
    return dirs
      .flatMap((dir) => statSync(dir, { throwIfNoEntry: false }) ?? [])
      .flatMap((it) => (isSharedWithGroup(it) ? it.gid : []));
  } catch {
    return []; // The check that follows reports a bad configuration or an unreachable directory.
  }
}
