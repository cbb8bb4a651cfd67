/** The page of configuration keys, from the schemas with which both tiers check their files. */
import { must } from "@patina/base";
import type { Tier } from "@patina/contract";
import { globalConfigSchema } from "@patina/global";
import { regionalConfigSchema } from "@patina/regional";
import { z } from "zod";
import { agentsOf, code, page, table } from "./markdown.ts";

type Schema = z.core.JSONSchema.JSONSchema;

interface Key {
  readonly section: string;
  readonly name: string;
  readonly isSection: boolean;
  readonly value: string;
  readonly preset: string;
  readonly about: string;
}

const INTRODUCTION = `Use this page to look up an agent's configuration keys and their defaults. The page lists every
setting, so any [limit](limits.md) that does not appear here is fixed.

An agent reads its configuration at startup from three sources. If several sources set the same key, the later source
in this list wins:

1. The agent's TOML file, such as \`/etc/patina/iad.toml\`, which \`patina join\` writes. For commented examples, see
   \`infra/config/\`.
2. A file of [local settings](../operate/install.md#local-settings) in the same directory, such as
   \`/etc/patina/iad.local.toml\`.
3. Environment variables. For example, \`PATINA__GOSSIP__ADVERTISE\` sets \`gossip.advertise\`, and \`PATINA__NODE_DIR\`
   sets \`node_dir\`.

An agent rejects a configuration with an unknown key. To validate a file, run \`patina config check FILE\`, which reports
every mistake with its line number.

In the tables, the Agents column says whether a key applies to workers (regional agents), routers (global agents) or
all agents. A required key in an optional section is needed only if you include that section.`;

export function configurationPage(): string {
  const keys = keysOfBothTiers();
  const rowsIn = (section: string): string =>
    table(
      ["Key", "Agents", "Value", "Default", "Meaning"],
      keys
        .filter((key) => key.section === section && !key.isSection)
        .map(({ name, tiers, value, preset, about }) => [code(name), agentsOf(tiers), value, preset, about]),
    );
  const sections = keys.filter(({ isSection }) => isSection).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return page("Configuration", "the descriptions in the configuration's schemas", [
    INTRODUCTION,
    "## Top-level keys",
    rowsIn(""),
    ...sections.flatMap(({ name, preset, about }) => [
      `## [${name}]`,
      preset === "required" ? `${about} This section is required.` : about,
      rowsIn(name),
    ]),
  ]);
}

/** A key whose default or meaning differs between the tiers gets a row for each. */
function keysOfBothTiers(): (Key & { readonly tiers: Tier[] })[] {
  const keys = new Map<string, Key & { readonly tiers: Tier[] }>();
  for (const tier of ["regional", "global"] as const) {
    const schema = tier === "regional" ? regionalConfigSchema : globalConfigSchema;
    for (const key of keysIn(z.toJSONSchema(schema, { io: "input" }), "")) {
      const text = JSON.stringify(key);
      keys.set(text, { ...key, tiers: [...(keys.get(text)?.tiers ?? []), tier] });
    }
  }
  return [...keys.values()];
}

/** Throws if a key has no description. */
function keysIn({ properties = {}, required = [] }: Schema, section: string): Key[] {
  return Object.entries(properties).flatMap(([part, schema]) => {
    if (typeof schema === "boolean") return [];
    const name = section === "" ? part : `${section}.${part}`;
    const key = {
      section,
      name,
      isSection: schema.properties !== undefined,
      value: valueOf(schema),
      preset: required.includes(part) ? "required" : defaultOf(schema),
      about: must(schema.description, `a description of the key ${name}`),
    };
    return [key, ...keysIn(schema, name)];
  });
}

function valueOf({ type, enum: choices, minimum, exclusiveMinimum, maximum }: Schema): string {
  if (choices !== undefined) return choices.map((choice) => code(String(choice))).join(", ");
  if (type === "array") return "list of strings";
  if (type === "object") return "table of strings";
  if (type === "boolean") return "`true`, `false`";
  if (type === "string") return "string";
  const least = minimum === undefined ? `above ${String(exclusiveMinimum)}` : `from ${written(minimum)}`;
  const most = maximum === undefined || maximum === Number.MAX_SAFE_INTEGER ? "" : ` to ${written(maximum)}`;
  return `${type === "integer" ? "integer" : "number"} ${least}${most}`;
}

const written = (amount: number): string => amount.toLocaleString("en-US");

/** As in TOML. */
function defaultOf({ default: preset }: Schema): string {
  if (preset === undefined) return "";
  return code(JSON.stringify(preset).replace(/^\{"(\w+)":(.*)\}$/, "{ $1 = $2 }"));
}
