/**
 * Implements `patina config check FILE`, which finds problems that would keep an agent from starting or working,
 * without starting it. The checks themselves are in @patina/provisioning. This file prints their findings, also for
 * `patina join`.
 */
import {
  checkAgent,
  type Finding,
  loadVariablesOfUnit,
  settingsBeforeReload,
  settingsOfUnit,
} from "@patina/provisioning";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { outputOption } from "../options/output-option.ts";
import { type OutputFormat, print } from "../output.ts";

/** The exit status for a failed check. An agent with an invalid configuration exits with the same status. */
export const EXIT_CONFIG = 78;

export function addConfig(program: Command): void {
  program
    .command("config")
    .command("check")
    .description(
      "check an agent's configuration, schema, certificates, checkpoint store and peers without starting the agent",
    )
    .argument("<file>", "the agent's configuration file")
    .addOption(outputOption())
    .action(check);
}

async function check(file: string, { output }: { output: OutputFormat }): Promise<void> {
  const started = settingsBeforeReload(file, process.env);
  // In a reload, systemd has already set the unit's variables.
  const notes = started ? [] : loadVariablesOfUnit(file, process.env);
  const options = started ? { started } : { unitSettings: settingsOfUnit(file) };
  const findings = [...notes, ...(await checkAgent(file, process.env, options))];
  const isGood = findings.every(({ level }) => level === "note");
  print(output, { ok: isGood, findings }, () => findingsText(file, findings));
  if (!isGood) process.exitCode = EXIT_CONFIG;
}

export function findingsText(file: string, findings: readonly Finding[]): string {
  const isGood = findings.every(({ level }) => level === "note");
  const lines = findings.map(({ what, level, text, hint }) => {
    const label = level === "problem" ? pc.red("problem") : pc.yellow("note   ");
    return `${label}  ${what}: ${text}${hint === undefined ? "" : `\n         ${pc.dim(hint)}`}\n`;
  });
  return `${lines.join("")}${isGood ? pc.green(`${file} is good`) : pc.red(`${file} has problems`)}\n`;
}
