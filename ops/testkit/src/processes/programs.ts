/** Where Patina's built programs are, in this checkout or in the directory of another release. */
import { join, resolve } from "node:path";
import type { Role } from "@patina/security";
import { YOUNG_HEAP_FLAG } from "@patina/system";

export const CHECKOUT = resolve(import.meta.dirname, "../../../..");

export type CommandLine = readonly [program: string, ...args: string[]];

export function patinaIn(release: string): string {
  return join(release, "ops/cli/bin/patina.js");
}

/** The `patina` command of this checkout. */
export const PATINA = patinaIn(CHECKOUT);

/** A command line for the `patina` command of this release. */
export function patinaCommand(release: string, ...args: readonly string[]): CommandLine {
  return [process.execPath, patinaIn(release), ...args];
}

/** The agent ends with the process that has started it, however that ends. */
export function agentCommand(role: Role, config: string, release = CHECKOUT): CommandLine {
  const main = join(release, role, "bundle/main.js");
  return [process.execPath, YOUNG_HEAP_FLAG, main, "--config", config, "--exit-with-parent"];
}
