/** Makes a suggested command work on the same fleet as the command that suggests it. */
import { shellWord } from "@patina/health";
import type { CommonOptions } from "./options.js";

/** The suggested commands that take `--fleet` and `--addr`. Others work on files, or on the host that runs them. */
const ON_FLEET =
  /^patina (apps|events|members|move|query|quarantine|region|salvage|schema|status|timeline|token|verify|workers|checkpoint (create|doctor|info|list|verify))\b/;

type FleetFlags = Pick<CommonOptions, "fleet" | "addr">;

/** Adds `--fleet` or `--addr` if the caller typed it. A value from the environment also applies to the next command. */
export function onSameFleet(command: string, { fleet, addr }: FleetFlags, env = process.env): string {
  const [flag, value, inherited] =
    fleet === undefined ? ["--addr", addr, env["PATINA_ADDR"]] : ["--fleet", fleet, env["PATINA_FLEET"]];
  if (value === undefined || value === inherited || !ON_FLEET.test(command)) return command;
  // Everything after a bare `--` is an argument, and after `>` a file.
  return command.replace(/(?<=^[^'"]*)(?= -- | > )|$/, () => ` ${flag} ${shellWord(value)}`);
}

/** The same for each command between backticks. */
export function allOnSameFleet(text: string, flags: FleetFlags): string {
  return text.replace(/`(patina [^`]+)`/g, (_, line: string) => {
    const commands = line.split(/ && (?=patina )/).map((command) => onSameFleet(command, flags));
    return `\`${commands.join(" && ")}\``;
  });
}

/** Double quotes keep a condition such as `app = 'web'` readable, but a shell expands some characters between them. */
export function sqlWord(sql: string): string {
  return /["$`\\!]/.test(sql) ? shellWord(sql) : `"${sql}"`;
}
