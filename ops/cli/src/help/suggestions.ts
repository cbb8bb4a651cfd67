/**
 * Adapts the commands that `patina status` and others suggest, so that the user can paste them. If the user typed
 * `--fleet` or `--addr`, the same flag is added to each suggestion. Otherwise the pasted command could run against a
 * different fleet.
 */
import { shellWord } from "@patina/health";
import type { CommonOptions } from "../options/options.ts";

/** The suggested commands that take `--fleet` and `--addr`. Others work on files, or on the host that runs them. */
const ON_FLEET =
  /^patina (apps|events|members|move|query|quarantine|region(?! add)|salvage|schema|status|timeline|token|verify|workers|checkpoint (create|doctor|info|list|verify))\b/;

/**
 * The position before the first ` -- ` or ` > ` that no quote precedes, or else the end. What follows those is an
 * argument or a file name. In `patina schema show --sql > schema.sql`, a new flag thus goes after `--sql`.
 */
const END_OF_FLAGS = /(?<=^[^'"]*)(?= -- | > )|$/;

export type FleetFlags = Pick<CommonOptions, "fleet" | "addr">;

/**
 * Adds `--fleet` or `--addr` if the user typed it. A value from the environment is not added, because the next command
 * inherits it.
 */
export function addFleetFlag(command: string, { fleet, addr }: FleetFlags, env = process.env): string {
  const { flag, value, inherited } =
    fleet === undefined
      ? { flag: "--addr", value: addr, inherited: env["PATINA_ADDR"] }
      : { flag: "--fleet", value: fleet, inherited: env["PATINA_FLEET"] };
  const wasTyped = value !== undefined && value !== inherited;
  if (!wasTyped || !ON_FLEET.test(command)) return command;
  return command.replace(END_OF_FLAGS, () => ` ${flag} ${shellWord(value)}`);
}

/** Applies `addFleetFlag` to every command that appears between backticks in the text. */
export function addFleetFlagInText(text: string, flags: FleetFlags): string {
  return text.replace(/`(patina [^`]+)`/g, (_, line: string) => {
    const commands = line.split(/ && (?=patina )/).map((command) => addFleetFlag(command, flags));
    return `\`${commands.join(" && ")}\``;
  });
}

/**
 * Quotes SQL for a shell. Double quotes keep `app = 'web'` readable, so they are used unless the shell would interpret
 * a character inside them.
 */
export function shellQuoteSql(sql: string): string {
  return /["$`\\!]/.test(sql) ? shellWord(sql) : `"${sql}"`;
}
