/** Runs commands as the operator of First steps does, who names no agent and has the fleet directory. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type CommandResult, type Fleet, outputOf, PATINA, runCommand, runPatina } from "@patina/testkit";

type Environment = Fleet["env"];

export const WITHOUT_ADDRESS = { PATINA_ADDR: undefined, PATINA_IDENTITY: undefined };

/** Call this after adding hosts on loopback, whose ports are not the usual ones. */
export async function listPorts(fleet: Fleet): Promise<void> {
  await outputOf(fleet.provision("list"));
}

export function besideDirectory(fleet: Fleet, env: Environment = {}): Fleet["patina"] {
  return async (...args) => runPatina(args, { ...fleet.env, ...WITHOUT_ADDRESS, ...env });
}

/** Runs a line of `sh` in `dir`, with `patina` on the path, so that scripts find it too. */
export async function runInShell(dir: string, line: string, env: Environment): Promise<CommandResult> {
  const bin = join(dir, "bin");
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, "patina"), `#!/bin/sh\nexec '${process.execPath}' '${PATINA}' "$@"\n`, { mode: 0o755 });
  return runCommand("sh", ["-ec", `cd "$0"; PATH="$0/bin:$PATH"; ${line}`, dir], env);
}
