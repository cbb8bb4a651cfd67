/** No destructive command escapes the one rule, or the test that runs it on a fleet. */
import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { programFor } from "../program.ts";

/** The test that runs each destructive command on a fleet. */
const TABLE = new URL("../../../e2e/src/commands/destructive.proof.test.ts", import.meta.url);
/** These need hosts with SSH and systemd, so a proof runs them instead: `setup/fleet-upgrade.proof.test.ts`. */
const IN_PROOFS = ["fleet upgrade"];

function below(command: Command, path: readonly string[]): [string, Command][] {
  return command.commands.flatMap((it) => [[[...path, it.name()].join(" "), it], ...below(it, [...path, it.name()])]);
}

function has({ options }: Command, flag: string): boolean {
  return options.some(({ long }) => long === flag);
}

test("each command that takes --yes is in the table of the fleet test, and takes --dry-run and --reason", async () => {
  const found = below(await programFor(undefined), []).filter(([, command]) => has(command, "--yes"));
  // A command may have several cases, with different flags.
  const named = readFileSync(TABLE, "utf8").matchAll(/(?:command: |restoring\()"([^"]+?)(?:"| --)/g);
  const cases = new Set(named.map(([, it = ""]) => it));
  expect(found.map(([path]) => path).sort()).toEqual([...cases, ...IN_PROOFS].sort());
  expect(found.filter(([, it]) => !has(it, "--dry-run") || !has(it, "--reason"))).toEqual([]);
});
