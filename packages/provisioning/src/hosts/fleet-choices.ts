/**
 * Saves the settings whose defaults differ in a new fleet, as `choices.json` in the fleet directory. They are not in
 * `fleet.json`, because earlier releases drop unknown fields when they rewrite that file.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { readJsonFile, writePublic } from "@patina/system";
import { z } from "zod";

export const composeNamesSchema = z.enum(["service", "project"]);

const choicesSchema = z.object({
  /**
   * Absent if an earlier release created the fleet, or if it was rebuilt over the checkpoints of such a fleet. Until its
   * first host is added, a fleet is only presumed to be new.
   */
  origin: z.enum(["presumed-new", "new"]).optional(),
  /** What the checkpoints at the fleet's URL have taken from a fleet that was presumed to be new. */
  overridden: z.enum(["origin", "origin-and-layout"]).optional(),
  /** Set if each cluster gets its own store below `url`, with a generated key of this mode. */
  cluster_stores: z.object({ url: z.string().optional(), mode: z.enum(["signed", "encrypted"]) }).optional(),
  /** Set if the operator has chosen how registrars name the apps of Docker Compose. */
  compose_names: composeNamesSchema.optional(),
  /** Set if the operator has chosen who may query the DNS, besides private addresses and the fleet's hosts. */
  dns_allow: z.array(z.string()).optional(),
});

export type Choices = z.infer<typeof choicesSchema>;

const FILE = "choices.json";

/** Throws `config-invalid` for a damaged file. */
export function readChoices(dir: string): Choices {
  const file = join(dir, FILE);
  if (!existsSync(file)) return {};
  const { data, error } = choicesSchema.safeParse(readJsonFile(file, { code: "config-invalid" }));
  if (data !== undefined) return data;
  throw new AppError("config-invalid", `${file}: ${z.prettifyError(error)}`, {
    hint: "Copy it back from your backup of the fleet directory.",
  });
}

/** Ignores the other fields of a plan. A fleet that has made no choice gets no file. */
export function writeChoices(dir: string, plan: Choices): void {
  const file = join(dir, FILE);
  const text = JSON.stringify(choicesSchema.parse(plan), undefined, 2);
  if (text !== "{}" || existsSync(file)) writePublic(file, `${text}\n`);
}

export function withoutChoices<Plan extends Choices>(plan: Plan): Omit<Plan, keyof Choices> {
  const others = Object.entries(plan).filter(([name]) => !(name in choicesSchema.shape));
  return Object.fromEntries(others) as Omit<Plan, keyof Choices>;
}
