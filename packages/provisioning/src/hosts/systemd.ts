/**
 * Installs and starts Patina's systemd units for `patina join`. A router has only its agent's unit. A worker also has a
 * unit that drains it at shutdown, and optionally one for its registrar. The units are copied from `infra/systemd`,
 * with their paths changed to this installation and this Node binary.
 */
import { execFile, execFileSync } from "node:child_process";
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { AppError, messageOf } from "@patina/base";
import { isShared } from "@patina/checkpoint";
import { loadConfig } from "@patina/daemon";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { syncTreeToDisk, writePublic } from "@patina/system";
import { home } from "../programs.js";
import { groupsOf, hasUser, intendedUserOf, ROUTER_DROP_IN, ROUTER_USER, USER } from "./agent-user.js";
import { grantAgentsReadAccess } from "./host-access.js";
import type { RegistrarFlags } from "./host-settings.js";
import type { Directories } from "./install.js";
import { type StartWaitOptions, watchStart } from "./start-watch.js";
import { dropInText, writingKeys, writtenDirs } from "./unit-paths.js";

const UNITS = "/etc/systemd/system";
/**
 * The Debian package installs its units here. They are not overridden, because package upgrades update them, whereas a
 * copy would keep this release's paths.
 */
const PACKAGED_UNITS = "/lib/systemd/system";
/** The default directories, which are hard-coded in the units. */
export const DEFAULT_DIRECTORIES: Directories = { etc: "/etc/patina", data: "/var/lib/patina" };
const ROUTER_DROP_IN_TEXT = `# Written by \`patina join\`, because this router shares its host with a worker.
[Service]
User=${ROUTER_USER}
Environment=AGENT_USER=${ROUTER_USER}
`;

export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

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
export function separateRouter(config: string, env: NodeJS.ProcessEnv): void {
  createUser(ROUTER_USER);
  writePublic(ROUTER_DROP_IN, ROUTER_DROP_IN_TEXT);
  execFileSync("systemctl", ["daemon-reload"]);
  // The worker's primary group can read its keys, so the router never gets that one.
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
      .flatMap((it) => (isShared(it) ? it.gid : []));
  } catch {
    return []; // The check that follows reports a bad configuration or an unreachable directory.
  }
}

export function agentServiceOf(cluster: string): string {
  return cluster === GLOBAL_CLUSTER ? "patina-global.service" : `patina-regional@${cluster}.service`;
}

export interface Changes {
  /** The agent's configuration has changed. */
  readonly isNew: boolean;
  readonly registrar: RegistrarFlags;
}

export interface Unit {
  readonly file: string;
  readonly service: string;
  /** The content of the unit file, with this installation's paths. */
  readonly text: string;
  /** The arguments of `systemctl` that start it. */
  readonly start: readonly string[];
}

/** Returns a host's units in the order in which they start, beginning with the agent's. */
export function unitsOf(cluster: string, { isNew, registrar }: Changes): [Unit, ...Unit[]] {
  const start = isNew ? "restart" : "start";
  if (cluster === GLOBAL_CLUSTER) return [unitOf("patina-global", "", [start])];
  return [
    unitOf("patina-regional@", cluster, [start]),
    ...(registrar === "none" ? [] : [unitOf("patina-register@", cluster, [registrar === "new" ? "restart" : "start"])]),
    // This unit is never restarted, because stopping it drains the worker. It needs `--no-block` because it starts only
    // after the boot, which may itself be waiting for this command.
    unitOf("patina-drain@", cluster, ["start", "--no-block"]),
  ];
}

/** `instance` is the part after the `@` of a template unit, and is empty for a plain unit. */
function unitOf(name: string, instance: string, start: readonly string[]): Unit {
  const file = `${name}.service`;
  const service = name + instance;
  // `home` is the directory in which Patina is installed.
  const text = readFileSync(join(home, "infra/systemd", file), "utf8").replaceAll(
    /\/usr\/bin\/node|\/opt\/patina/g,
    (path) => (path === "/opt/patina" ? home : process.execPath),
  );
  return { file, service, text, start: [...start, service] };
}

/**
 * Enables and starts the host's units, and returns the agent's service name once it has started. A running agent
 * reloads its keys itself, so it is restarted only for a new configuration. Needs root, and the user from `createUser`.
 * Throws `not-ready` if the agent waits too long for its store, in which case the other units stay queued behind it.
 */
export async function startService(
  cluster: string,
  { etc, data }: Directories,
  changes: Changes,
  env: NodeJS.ProcessEnv,
  waitOptions: StartWaitOptions,
): Promise<string> {
  if (etc !== DEFAULT_DIRECTORIES.etc || data !== DEFAULT_DIRECTORIES.data) {
    throw new AppError("bad-request", `Patina's units use ${DEFAULT_DIRECTORIES.etc} and ${DEFAULT_DIRECTORIES.data}`, {
      hint: "For other directories add --no-start, and run `patina agent --config FILE` from a unit of your own.",
    });
  }
  // `service` is the unit that an error message names: at first the agent's, and then the one that is being started.
  let [{ service }] = unitsOf(cluster, changes);
  const agentService = service;
  // This is set if the agent is still waiting for its store, but is thrown only after the other units are queued.
  let storeWaitError: AppError | undefined;
  const writableDirs = writtenDirs(loadConfig(join(etc, `${cluster}.toml`), env, writingKeys));
  try {
    const hasNewPaths = installDropIn(
      agentService,
      dropInText(writableDirs, [dirname(process.execPath), resolve(home)]),
    );
    const units = unitsOf(cluster, { ...changes, isNew: changes.isNew || hasNewPaths });
    grantAgentsReadAccess(etc);
    const user = intendedUserOf(agentService);
    for (const dir of writableDirs)
      if (!existsSync(dir)) execFileSync("install", ["-d", "-m750", "-o", user, "-g", user, dir]);
    for (const { file, text } of units)
      if (!existsSync(join(PACKAGED_UNITS, file))) writePublic(join(UNITS, file), text);
    execFileSync("systemctl", ["daemon-reload"]);
    for (const unit of units) {
      ({ service } = unit);
      execFileSync("systemctl", ["enable", service], { stdio: "ignore" });
      // Neither `systemctl enable` nor a change of group is synced to disk, but both must survive a power failure.
      for (const dir of [UNITS, etc]) syncTreeToDisk(dir);
      if (service === agentService) storeWaitError = await startAgent(unit, join(data, cluster, "node"), waitOptions);
      // The other units are ordered after the agent, so their start would wait with it.
      else execFileSync("systemctl", storeWaitError === undefined ? unit.start : ["--no-block", ...unit.start]);
    }
  } catch (cause) {
    throw new AppError("config-invalid", `cannot start ${service}: ${messageOf(cause)}`, {
      cause,
      hint:
        process.getuid?.() === 0 ? `\`journalctl -u ${service}\` on this host shows the cause.` : "Run this as root.",
    });
  }
  if (storeWaitError !== undefined) throw storeWaitError;
  return agentService;
}

/**
 * Starts the agent's unit and watches it. Killing `systemctl` afterwards only ends the wait, and systemd continues the
 * start.
 */
async function startAgent(
  { start }: Unit,
  nodeDir: string,
  waitOptions: StartWaitOptions,
): Promise<AppError | undefined> {
  const started = promisify(execFile)("systemctl", start);
  return watchStart(started, nodeDir, waitOptions).finally(() => started.child.kill());
}

/**
 * Writes the drop-in, and returns true if an existing one changed. A first drop-in returns false, so that renewing keys
 * does not restart an agent that an earlier release installed.
 */
function installDropIn(service: string, text: string): boolean {
  const path = join(UNITS, `${service}.service.d`, "patina-paths.conf");
  const before = existsSync(path) ? readFileSync(path, "utf8") : text;
  writePublic(path, text);
  return before !== text;
}
