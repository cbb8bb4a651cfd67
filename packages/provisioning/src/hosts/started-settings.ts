/**
 * Finds the settings with which a running unit started. The files in /etc/patina cannot tell, because an operator or an
 * interrupted `patina join` may have changed them since. An agent's unit therefore copies them at each start, with
 * `infra/systemd/record-settings.sh`. The kernel knows each process's variables.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { messageOf } from "@patina/base";
import { type Finding, note } from "../finding.ts";
import { home } from "../programs.ts";
import { intendedUserOf, readUnitProperties } from "./agent-user.ts";
import { readEnvironmentFile, type Variables } from "./environment-file.ts";
import { bytesOf, fleetVariableNames } from "./host-settings.ts";
import { DEFAULT_DIRECTORIES, needsRestart } from "./install.ts";
import { agentServiceOf } from "./units.ts";

const RECORDS = "/run/patina-settings";

export interface StartedSettings {
  /** The directory with the copies. */
  readonly dir: string;
  /** The copy of the configuration. */
  readonly config: string;
  /** Undefined if this process may not read the agent's variables. */
  readonly env: Variables | undefined;
}

/**
 * Returns undefined unless the agent's unit is running. Call this before changing any file: 0.5.0 recorded nothing, so
 * if it started the agent, the present files are recorded instead.
 */
export function ensureStartedSettings(cluster: string): StartedSettings | undefined {
  const service = agentServiceOf(cluster);
  const property = readUnitProperties(service);
  const [invocation, pid] = [property("InvocationID"), property("MainPID")];
  if (Number(pid) === 0) return undefined;
  if (!existsSync(join(RECORDS, cluster, invocation))) {
    const script = join(home, "infra/systemd/record-settings.sh");
    spawnSync("sh", [script, cluster, intendedUserOf(service), invocation], { stdio: ["ignore", "ignore", "inherit"] });
  }
  return readRecord(cluster, invocation, pid);
}

/** Returns undefined unless this process is the reload command of the agent with the configuration file `config`. */
export function settingsBeforeReload(config: string, env: NodeJS.ProcessEnv): StartedSettings | undefined {
  const { INVOCATION_ID: invocation, MAINPID: pid } = env;
  if (invocation === undefined || pid === undefined) return undefined;
  return readRecord(basename(config, ".toml"), invocation, pid);
}

/** Returns undefined unless the unit of the configuration file `config` is running, and has recorded its settings. */
export function settingsOfUnit(config: string): StartedSettings | undefined {
  const cluster = basename(config, ".toml");
  if (!existsSync(join(RECORDS, cluster))) return undefined;
  const property = readUnitProperties(agentServiceOf(cluster));
  return readRecord(cluster, property("InvocationID"), property("MainPID"));
}

/**
 * If `config` is a unit's configuration file, adds the unit's variables to `env`, so that a check has the agent's
 * credentials. Those that `env` already has are kept. Returns notes about the environment file.
 */
export function loadVariablesOfUnit(config: string, env: NodeJS.ProcessEnv): readonly Finding[] {
  const stem = join(DEFAULT_DIRECTORIES.etc, basename(config, ".toml"));
  if (resolve(config) !== `${stem}.toml`) return [];
  try {
    const { variables, findings } = readEnvironmentFile(bytesOf(`${stem}.env`), `${stem}.env`);
    for (const [name, value] of Object.entries(variables)) env[name] ??= value;
    return findings;
  } catch (thrown) {
    const text = `${messageOf(thrown)}, so this check lacks the agent's variables`;
    return [{ ...note("environment", text), hint: "Run this command as root." }];
  }
}

function readRecord(cluster: string, invocation: string, pid: string): StartedSettings | undefined {
  const dir = join(RECORDS, cluster, invocation);
  const config = join(dir, `${cluster}.toml`);
  return existsSync(config) ? { dir, config, env: variablesOfProcess(pid) } : undefined;
}

/** Whether the agent must restart to get the fleet's settings in `etc`. Operators apply the host's own settings. */
export function isAgentOutdated(started: StartedSettings, cluster: string, etc: string): boolean {
  if (needsRestart(readFileSync(started.config, "utf8"), readFileSync(join(etc, `${cluster}.toml`), "utf8")))
    return true;
  const [oldFile, file] = [join(started.dir, `${cluster}.env`), join(etc, `${cluster}.env`)];
  const [oldValues, values] = [variablesIn(oldFile), variablesIn(file)];
  const names = fleetVariableNames(file);
  if ([...fleetVariableNames(oldFile), ...names].some((name) => oldValues[name] !== values[name])) return true;
  // Stored by 0.5.0, whose failed `join` may have changed the file before it was recorded.
  return runsWithOtherValues(agentServiceOf(cluster), file, names);
}

/** Whether a unit's process is known to differ from its environment file in one of the named variables. */
export function runsWithOtherValues(service: string, file: string, names: readonly string[]): boolean {
  const property = readUnitProperties(service);
  // If the operator's drop-in overrides the file, no restart would remove the difference.
  if (!property("EnvironmentFiles").startsWith(`${file} `) || property("UnsetEnvironment") !== "") return false;
  const [running, values] = [variablesOfProcess(property("MainPID")), variablesIn(file)];
  return running !== undefined && names.some((name) => name in values && running[name] !== values[name]);
}

function variablesIn(file: string): Variables {
  return readEnvironmentFile(bytesOf(file), file).variables;
}

function variablesOfProcess(pid: string): Variables | undefined {
  try {
    const entries = readFileSync(`/proc/${pid}/environ`, "utf8")
      .split("\0")
      .filter((it) => it.includes("="));
    return Object.fromEntries(entries.map((it) => [it.slice(0, it.indexOf("=")), it.slice(it.indexOf("=") + 1)]));
  } catch {
    return undefined; // The process has exited, or a container denies the access.
  }
}
