/**
 * Decides which systemd units a host needs, and whether `patina join` starts or restarts each one. A router has only
 * its agent's unit. A worker also has a unit that drains it at shutdown, and optionally one for its registrar, the
 * process that registers its services. The texts come from `infra/systemd`, with the paths of this installation and
 * Node binary.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { home } from "../programs.ts";
import type { RegistrarFlags } from "./host-settings.ts";

/** These make other units wait for the drain at a shutdown. */
const DRAIN_DROP_INS = ["scope.d/patina-drain.conf", "user@.service.d/patina-drain.conf"];

export function agentServiceOf(cluster: string): string {
  return cluster === GLOBAL_CLUSTER ? "patina-global.service" : `patina-regional@${cluster}.service`;
}

export interface Changes {
  /** The agent's configuration has changed. */
  readonly isNew: boolean;
  /** `none` if the host runs no registrar, `new` if the registrar's flags have changed, and otherwise `same`. */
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
  const units: [Unit, ...Unit[]] = [unitOf("patina-regional@", cluster, [start])];
  if (registrar !== "none")
    units.push(unitOf("patina-register@", cluster, [registrar === "new" ? "restart" : "start"]));
  // This unit is never restarted, because stopping it drains the worker. It needs `--no-block` because it starts only
  // after the boot, which may itself be waiting for this command.
  units.push(unitOf("patina-drain@", cluster, ["start", "--no-block"]));
  return units;
}

/** The drop-ins that a host of this cluster adds to units other than Patina's. */
export function foreignDropInsOf(cluster: string): Pick<Unit, "file" | "text">[] {
  const files = cluster === GLOBAL_CLUSTER ? [] : DRAIN_DROP_INS;
  return files.map((file) => ({ file, text: readFileSync(join(home, "infra/systemd", file), "utf8") }));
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
