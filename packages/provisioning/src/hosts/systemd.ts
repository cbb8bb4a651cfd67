/**
 * Installs and starts Patina's systemd units for `patina join`. The agent's unit comes first. A worker also has units
 * that register its services, and drain it at shutdown.
 *
 * An agent without data may have to restore a backup, and waits indefinitely if the backup store is down. `join` then
 * gives up with an error. But it first queues the other units, so that the host comes up by itself after the outage.
 */
import { execFile, execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { AppError, messageOf } from "@patina/base";
import { loadConfig } from "@patina/daemon";
import { syncTreeToDisk, writePublic } from "@patina/system";
import { home } from "../programs.ts";
import { intendedUserOf } from "./agent-user.ts";
import { grantAgentsReadAccess } from "./host-access.ts";
import { DEFAULT_DIRECTORIES, type Directories } from "./install.ts";
import { type StartWaitOptions, watchStart } from "./start-watch.ts";
import { ensureStartedSettings, isAgentOutdated, runsWithOtherValues } from "./started-settings.ts";
import { dropInText, writingKeys, writtenDirs } from "./unit-paths.ts";
import { agentServiceOf, type Changes, foreignDropInsOf, unitsOf, type Unit } from "./units.ts";

const UNITS = "/etc/systemd/system";
/**
 * Where the Debian package installs its units. A packaged unit is never copied to `UNITS`: the copy would override the
 * packaged unit, and would keep this release's paths after a package upgrade.
 */
const PACKAGED_UNITS = "/lib/systemd/system";
const DROP_IN = "patina-paths.conf";

export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/**
 * Enables and starts the host's units, and returns the agent's service name once the agent has started. A running agent
 * is restarted if it started with other settings or directories, but not for new keys, which it reloads by itself.
 * Needs root, and the agent's Unix user must exist. Throws `not-ready` if the agent waits too long for its store.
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
  // The first unit is the agent's. `currentService` later follows the loop, so that an error names the right unit.
  let [{ service: currentService }] = unitsOf(cluster, changes);
  const agentService = currentService;
  let storeWaitError: AppError | undefined;
  const writableDirs = writtenDirs(loadConfig(join(etc, `${cluster}.toml`), env, writingKeys));
  try {
    // A systemd drop-in file opens the agent's sandbox to its data and program directories.
    const programDirs = [dirname(process.execPath), resolve(home)];
    const dropIn = dropInText(writableDirs, programDirs);
    const units = unitsOf(cluster, changesSinceStart(cluster, dropIn, changes));
    writePublic(join(dropInDirOf(cluster), DROP_IN), dropIn);
    grantAgentsReadAccess(etc);
    createMissingDirs(writableDirs, intendedUserOf(agentService));
    installUnitFiles([...units, ...foreignDropInsOf(cluster)]);
    // All units are enabled first, so that a host never boots with its agent alone after a failed start.
    execFileSync("systemctl", ["enable", ...units.map(({ service }) => service)], { stdio: "pipe" });
    // Neither `systemctl enable` nor a change of group is synced to disk, but both must survive a power failure.
    for (const dir of [UNITS, etc]) syncTreeToDisk(dir);
    for (const unit of units) {
      ({ service: currentService } = unit);
      // The other units start only after the agent. If the agent is still waiting for its store, `systemctl` would wait
      // too, so `--no-block` makes it queue the start and return.
      if (currentService === agentService)
        storeWaitError = await startAgent(unit, join(data, cluster, "node"), waitOptions);
      else execFileSync("systemctl", storeWaitError === undefined ? unit.start : ["--no-block", ...unit.start]);
    }
  } catch (cause) {
    throw new AppError("config-invalid", `cannot start ${currentService}: ${messageOf(cause)}`, {
      cause,
      hint:
        process.getuid?.() === 0
          ? `\`journalctl -u ${currentService}\` on this host shows the cause.`
          : "Run this as root.",
    });
  }
  if (storeWaitError !== undefined) throw storeWaitError;
  return agentService;
}

function createMissingDirs(writableDirs: readonly string[], user: string): void {
  for (const dir of writableDirs)
    if (!existsSync(dir)) execFileSync("install", ["-d", "-m750", "-o", user, "-g", user, dir]);
}

function installUnitFiles(units: readonly Pick<Unit, "file" | "text">[]): void {
  for (const { file, text } of units) if (!existsSync(join(PACKAGED_UNITS, file))) writePublic(join(UNITS, file), text);
  execFileSync("systemctl", ["daemon-reload"]);
}

/**
 * Starts the agent's unit, and waits for the agent. Returns a `not-ready` error if the wait times out. `systemctl` is
 * then killed, but systemd goes on starting the agent.
 */
async function startAgent(
  { start }: Unit,
  nodeDir: string,
  waitOptions: StartWaitOptions,
): Promise<AppError | undefined> {
  const started = promisify(execFile)("systemctl", start);
  return watchStart(started, nodeDir, waitOptions).finally(() => started.child.kill());
}

function dropInDirOf(cluster: string): string {
  return join(UNITS, `${agentServiceOf(cluster)}.d`);
}

/** Extends the changes that this command has `written` with those that an earlier command has left unapplied. */
function changesSinceStart(cluster: string, dropIn: string, written: Changes): Changes {
  const { etc } = DEFAULT_DIRECTORIES;
  const started = ensureStartedSettings(cluster);
  const oldDropIn = join(started?.dir ?? dropInDirOf(cluster), DROP_IN);
  // A first drop-in is no change, or renewing keys would restart an agent that an earlier release installed without it.
  const hasNewPaths = existsSync(oldDropIn) && readFileSync(oldDropIn, "utf8") !== dropIn;
  const hasOldFlags = runsWithOtherValues(`patina-register@${cluster}`, join(etc, `${cluster}.register.env`), [
    "REGISTER_FLAGS",
  ]);
  return {
    isNew: written.isNew || hasNewPaths || (started !== undefined && isAgentOutdated(started, cluster, etc)),
    registrar: hasOldFlags ? "new" : written.registrar,
  };
}
