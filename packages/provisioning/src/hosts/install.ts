/** Writes the files of a host to their places. A configuration that somebody has changed is kept. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { writePublic, writeSecret } from "@patina/system";
import { type MachineFile, PLACES } from "./machine-file.js";

export interface Directories {
  /** For the configuration and the keys. */
  readonly etc: string;
  /** For the database. */
  readonly data: string;
}

export interface Installed {
  readonly config: string;
  /** The configuration was changed by hand since it was written, and stays as it is. */
  readonly isKept: boolean;
  /** The configuration differs from the previous one, so a running agent needs a restart. */
  readonly isNew: boolean;
}

const MARK = "# Written by `patina join`, which replaces this file as long as nobody changes it: ";

export function installMachine({ cluster, config, files, removed }: MachineFile, directories: Directories): Installed {
  const [etc, data] = [resolve(directories.etc), resolve(directories.data)];
  for (const { path, text, secret } of files) (secret ? writeSecret : writePublic)(join(etc, path), text);
  for (const path of removed) rmSync(join(etc, path), { force: true });
  const path = join(etc, `${cluster}.toml`);
  const before = existsSync(path) ? readFileSync(path, "utf8") : undefined;
  if (before !== undefined && isChanged(before)) return { config: path, isKept: true, isNew: false };
  const text = config.replaceAll(PLACES.etc, etc).replaceAll(PLACES.data, data);
  const marked = `${MARK}${sumOf(text)}\n${text}`;
  writePublic(path, marked);
  return { config: path, isKept: false, isNew: marked !== before };
}

function isChanged(text: string): boolean {
  const [first = "", ...rest] = text.split("\n");
  return first !== MARK + sumOf(rest.join("\n"));
}

function sumOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
