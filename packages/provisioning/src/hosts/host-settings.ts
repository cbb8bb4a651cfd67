/**
 * Writes the two environment files that a host's systemd units read, during `patina join`. `CLUSTER.register.env` holds
 * the flags for `patina register`, and `CLUSTER.env` holds the agent's variables. Both can receive fleet-wide values
 * from the join bundle, but values set on the host itself take precedence.
 */
import { isUtf8 } from "node:buffer";
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { makeDirectoryDurably, writeSecret } from "@patina/system";
import { z } from "zod";
import { type Finding, note } from "../finding.ts";
import { readEnvironmentFile, type Variables } from "./environment-file.ts";

/** Whether the host runs a registrar, and whether its flags have just changed. */
export type RegistrarFlags = "none" | "same" | "new";

export const variablesSchema = z.record(z.string().regex(/^[A-Za-z_]\w*$/), z.string().regex(/^\P{Cc}+$/u));

const FLAGS = "REGISTER_FLAGS=";
/**
 * Starts a comment that repeats the line received from the fleet. If the two lines differ later, somebody has edited
 * the flags by hand.
 */
const FROM_FLEET = "# From the fleet: ";
const BEGIN = "# From the fleet. `patina join` replaces these lines.\n";
const END = "# This host's own variables go below.\n";

/**
 * Writes the registrar's flags. `hostFlags` comes from `join --register`, and always applies. `fleetFlags` applies
 * unless the host has its own flags already. With neither, the file is left as it is.
 */
export function installRegisterFlags(
  cluster: string,
  etc: string,
  hostFlags: readonly string[] | undefined,
  fleetFlags?: readonly string[],
): RegistrarFlags {
  const path = join(etc, `${cluster}.register.env`);
  const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
  const previousLine = lines.findLast((line) => line.startsWith(FLAGS));
  const followsFleet = previousLine === undefined || lines.includes(FROM_FLEET + previousLine);
  const words = hostFlags ?? (followsFleet ? fleetFlags : undefined);
  if (words === undefined) return lines.length === 0 ? "none" : "same";
  createServicesDir(etc, words);
  const flags = `${FLAGS}"${words.join(" ")}"`;
  // Other lines are kept, since the file may also hold a token.
  const others = lines.filter((line) => line !== "" && !line.startsWith(FLAGS) && !line.startsWith(FROM_FLEET));
  const flagLines = hostFlags === undefined ? [FROM_FLEET + flags, flags] : [flags];
  writeSecret(path, [...flagLines, ...others, ""].join("\n"));
  return flags === previousLine ? "same" : "new";
}

/**
 * Creates the `--services` directory, but only inside `etc`. A missing directory elsewhere may be a volume that is not
 * mounted yet, and an empty one in its place would deregister its services.
 */
function createServicesDir(etc: string, words: readonly string[]): void {
  const dir = /--services[ =](\/\S+)/.exec(words.join(" "))?.[1];
  if (dir !== undefined && resolve(dir).startsWith(`${resolve(etc)}/`)) makeDirectoryDurably(dir);
}

interface PlannedVariables {
  /** The new content of the environment file. */
  readonly text: string;
  /** Whether the effective values differ from those in the present file. */
  readonly isNew: boolean;
  readonly findings: readonly Finding[];
}

/** Replaces the fleet's block of variables in the file, and returns whether the effective values have changed. */
export function installVariables(path: string, fleetVariables: Variables): boolean {
  const { text, isNew } = planVariables(path, fleetVariables);
  if (text !== bytesOf(path).toString()) writeSecret(path, text);
  return isNew;
}

/** Writes nothing. Throws `config-invalid` if the file is not UTF-8, because rewriting it would damage it. */
export function planVariables(path: string, fleetVariables: Variables): PlannedVariables {
  const bytes = bytesOf(path);
  if (!isUtf8(bytes))
    throw new AppError("config-invalid", `${path} is not UTF-8`, { hint: "Save it as UTF-8, and join again." });
  const hostText = withoutFleetBlock(bytes.toString());
  const lines = Object.entries(fleetVariables).map(([name, value]) => `${name}=${doubleQuoted(value)}\n`);
  // The host's own lines come last, because systemd uses the last value of a variable.
  const text = lines.length === 0 ? hostText : BEGIN + lines.join("") + END + hostText;
  const oldVariables = readEnvironmentFile(bytes, path).variables;
  const newVariables = readEnvironmentFile(Buffer.from(text), path).variables;
  const findings = Object.keys(fleetVariables)
    .filter((name) => newVariables[name] !== fleetVariables[name])
    .map((name) => ({
      ...note("environment", `${path} has its own ${name}, which overrides the fleet's`),
      hint: "To use the fleet's value, delete the later line and restart the agent.",
    }));
  return {
    text,
    isNew: Object.keys({ ...oldVariables, ...newVariables }).some((name) => oldVariables[name] !== newVariables[name]),
    findings,
  };
}

/** A missing file is empty. Throws `config-invalid`. */
export function bytesOf(file: string): Buffer {
  try {
    return existsSync(file) ? readFileSync(file) : Buffer.alloc(0);
  } catch (cause) {
    const hint = "Run this command as root.";
    throw new AppError("config-invalid", `cannot read ${file}: ${messageOf(cause)}`, { cause, hint });
  }
}

export function fleetVariableNames(path: string): string[] {
  const text = bytesOf(path).toString();
  if (text === withoutFleetBlock(text)) return [];
  return text.slice(text.indexOf(BEGIN), text.indexOf(END)).match(/^\w+(?==)/gm) ?? [];
}

/** Everything outside the fleet's block belongs to the host. Without a complete block, that is the whole file. */
function withoutFleetBlock(text: string): string {
  const begin = text.indexOf(BEGIN);
  const end = text.indexOf(END);
  if (begin === -1 || end < begin) return text;
  return text.slice(0, begin) + text.slice(end + END.length);
}

/** Quotes a value for systemd: `a$b` becomes `"a\$b"`. */
function doubleQuoted(value: string): string {
  return `"${value.replaceAll(/["\\`$]/g, "\\$&")}"`;
}
