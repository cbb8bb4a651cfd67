/**
 * Patina imitates the admin socket of Corrosion, Fly.io's replicated SQLite service. This file decodes one command, and
 * runs its handler. A response is either a list of `Log` and `Json` frames that ends with `Success`, or a single
 * `Error`. Commands that Patina does not support get an error that names the alternative.
 */
import { asAppError } from "@patina/base";
import type { CorrosionAgent } from "../ports.ts";
import { COMMANDS } from "./command-handlers.ts";

/** The first words of all of Corrosion's commands. */
const GROUPS = ["Ping", "Sync", "Cluster", "Actor", "Subs", "Log", "Plumtree", "Reload", "ReloadDicts"];

/** The advice given for unsupported commands, keyed by the command's name or its group. */
const ALTERNATIVES: ReadonlyMap<string, string> = new Map([
  [
    "Cluster SetId",
    "a cluster is known by cluster.name, and `patina region restore --region REGION --from latest` starts a new generation of it",
  ],
  ["Sync", "agents close gaps on their own, and `patina verify` compares their replicas"],
  ["Actor", "GET /v1/digest of Patina's API shows the held versions"],
  ["Log", "set log.level in the configuration"],
]);

export function failure(msg: string): unknown {
  return { Error: { msg } };
}

export async function answerTo(agent: CorrosionAgent, text: string): Promise<unknown[]> {
  try {
    // A command is a nested enum. For example, `{"Subs":{"Info":{…}}}` is the command `Subs Info` with an argument.
    const [group, rest] = decodeRustEnum(JSON.parse(text));
    const [member, argument] = decodeRustEnum(rest);
    const name = `${group} ${member}`.trim();
    const command = COMMANDS.get(name);
    if (command !== undefined) return [...(await command(agent, argument)), "Success"];
    const instead =
      ALTERNATIVES.get(name) ?? ALTERNATIVES.get(group) ?? `it answers ${[...COMMANDS.keys()].join(", ")}`;
    if (GROUPS.includes(group)) return [failure(`Patina does not have the command ${name}: ${instead}`)];
    // An unknown group gets the error that Corrosion's JSON parser would give.
    const expected = GROUPS.map((it) => `\`${it}\``).join(", ");
    const column = text.indexOf(group) + group.length + 1;
    return [failure(`unknown variant \`${group}\`, expected one of ${expected} at line 1 column ${column}`)];
  } catch (thrown) {
    const { message, hint } = asAppError(thrown);
    return [failure(hint === undefined ? message : `${message}. ${hint}`)];
  }
}

/** Decodes a Rust enum from JSON, where a variant is either its name or an object with one field of that name. */
function decodeRustEnum(value: unknown): [name: string, content: unknown] {
  if (typeof value === "string") return [value, undefined];
  return Object.entries(value ?? {})[0] ?? ["", undefined];
}
