/** Where Patina's built programs are, in this checkout or in the directory of another release. */
import { join, resolve } from "node:path";
import type { Role } from "@patina/security";

export const CHECKOUT = resolve(import.meta.dirname, "../../../..");

export type CommandLine = readonly [program: string, ...args: string[]];

export function patinaIn(release: string): string {
  return join(release, "ops/cli/bin/patina.js");
}

/** The `patina` command of this checkout. */
export const PATINA = patinaIn(CHECKOUT);

/** The agent ends with the process that has started it, however that ends. */
export function agentCommand(role: Role, config: string, release = CHECKOUT): CommandLine {
  return [process.execPath, join(release, role, "bundle/main.js"), "--config", config, "--exit-with-parent"];
}
