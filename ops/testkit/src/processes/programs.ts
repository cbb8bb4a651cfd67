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

/** The variables that the units set. Earlier releases and other programs run without today's memory setting, so that comparisons are fair. */
export function unitEnvironment(command: CommandLine): Record<string, string> {
  const agent = command.find((word) => /\/(regional|global)\/bundle\/main\.js$/.test(word));
  const isTodaysAgent = agent !== undefined && !agent.startsWith(join(CHECKOUT, "release/"));
  return { NODE_ENV: "production", ...(isTodaysAgent && { MALLOC_ARENA_MAX: "1" }) };
}
