/** Starts an agent with systemd, by the units that come with Patina. They run the programs of this installation with this Node. */
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/fleet";
import { writePublic } from "@patina/system";
import { home, PROGRAMS } from "../programs.js";
import type { Directories } from "./install.js";

const UNITS = "/etc/systemd/system";
/** The Debian package has its units here. They follow its upgrades, unlike a unit with the paths of this release. */
const PACKAGED_UNITS = "/lib/systemd/system";
/** The directories that the units name. */
export const USUAL: Directories = { etc: "/etc/patina", data: "/var/lib/patina" };
const USER = "patina";

export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** The text of a cluster's unit for this installation. */
export function unitOf(cluster: string): { readonly file: string; readonly service: string; readonly text: string } {
  const isGlobal = cluster === GLOBAL_CLUSTER;
  const file = isGlobal ? "patina-global.service" : "patina-regional@.service";
  const text = readFileSync(join(home, "infra/systemd", file), "utf8")
    .replace(
      /\/usr\/bin\/node \/opt\/patina\/(regional|global)\/bundle\/main\.js/,
      (_, tier: keyof typeof PROGRAMS) => {
        return `${process.execPath} ${PROGRAMS[tier]}`;
      },
    )
    .replaceAll("/opt/patina", home);
  return { file, service: isGlobal ? "patina-global" : `patina-regional@${cluster}`, text };
}

/** Starts the agent, now and after each boot. A running agent loads new keys itself, so only a new configuration restarts it. Needs root. */
export function startService(cluster: string, { etc, data }: Directories, isNew: boolean): string {
  if (etc !== USUAL.etc || data !== USUAL.data) {
    throw new AppError("bad-request", `Patina's units use ${USUAL.etc} and ${USUAL.data}`, {
      hint: "For other directories add --no-start, and run `patina agent --config FILE` from a unit of your own.",
    });
  }
  const { file, service, text } = unitOf(cluster);
  try {
    if (!hasUser()) execFileSync("useradd", ["--system", USER]);
    giveToGroup(etc, Number(execFileSync("id", ["--group", USER], { encoding: "utf8" })));
    if (!existsSync(join(PACKAGED_UNITS, file))) writePublic(join(UNITS, file), text);
    execFileSync("systemctl", ["daemon-reload"]);
    execFileSync("systemctl", ["enable", service], { stdio: "ignore" });
    execFileSync("systemctl", [isNew ? "restart" : "start", service]);
  } catch (cause) {
    throw new AppError("config-invalid", `cannot start ${service}: ${messageOf(cause)}`, {
      cause,
      hint: `Run this as root. \`journalctl -u ${service}\` has the agent's log.`,
    });
  }
  return service;
}

function hasUser(): boolean {
  try {
    execFileSync("id", [USER], { stdio: "ignore" });
    return true;
  } catch {
    return false;
  }
}

/** The agent's group may read configurations and keys. `join` writes them as root, with any umask. */
function giveToGroup(dir: string, group: number): void {
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => /^tls\b|\.toml$/.test(name));
  for (const path of [dir, ...names.map((name) => join(dir, name))]) {
    const stats = statSync(path);
    chownSync(path, stats.uid, group);
    chmodSync(path, (stats.mode & 0o777) | (stats.isDirectory() ? 0o050 : 0o040));
  }
}
