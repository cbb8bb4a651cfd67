/**
 * Reads and writes the user's contexts, which are stored in `~/.config/patina/contexts.json`. `patina context` edits
 * them, and other commands use the current one when no fleet is specified.
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { readJsonFile, writePublic } from "@patina/system";
import { z } from "zod";

const contextsSchema = z.object({
  current: z.string().optional(),
  /** Maps each context's name to the URL of any agent of its fleet. */
  contexts: z.record(z.string(), z.url({ protocol: /^https?$/ })),
});

export type Contexts = z.infer<typeof contextsSchema>;

export function configDir(): string {
  return join(process.env["XDG_CONFIG_HOME"] ?? join(homedir(), ".config"), "patina");
}

function contextsFile(): string {
  return join(configDir(), "contexts.json");
}

/** Throws `config-invalid` for a damaged file. */
export function readContexts(): Contexts {
  const file = contextsFile();
  if (!existsSync(file)) return { contexts: {} };
  const document = readJsonFile(file, { code: "config-invalid" });
  try {
    return contextsSchema.parse(document);
  } catch (cause) {
    throw new AppError("config-invalid", `${file}: ${messageOf(cause)}`, {
      cause,
      hint: "Correct or delete the file.",
    });
  }
}

export function writeContexts(contexts: Contexts): void {
  writePublic(contextsFile(), `${JSON.stringify(contexts, undefined, 2)}\n`);
}

/**
 * Returns the context that PATINA_CONTEXT names. Without that variable, uses the current context, unless
 * `ignoresCurrent` is set. Throws `fleet-unknown` if the context does not exist.
 */
export function selectedContext(ignoresCurrent: boolean): { name: string; url: string } | undefined {
  const { current, contexts } = readContexts();
  const name = process.env["PATINA_CONTEXT"] ?? (ignoresCurrent ? undefined : current);
  if (name === undefined) return undefined;
  const url = Object.hasOwn(contexts, name) ? contexts[name] : undefined;
  if (url !== undefined) return { name, url };
  throw new AppError("fleet-unknown", `there is no context ${name}`, {
    hint: `The contexts are: ${Object.keys(contexts).join(", ") || "(none)"}. \`patina context NAME URL\` adds one.`,
  });
}
