/** Which libraries a result speaks for. Another SQLite makes another program, even if no source file has changed. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";

const HASH_LENGTH = 12;

const LOCK_FILE = z.object({
  packages: z.record(
    z.string(),
    z.object({ version: z.string().optional(), integrity: z.string().optional(), link: z.boolean().optional() }),
  ),
});

/** A hash of the libraries in the lock file. It leaves out Patina's own packages, whose version changes with each release. */
export function librariesHash(root: string): string {
  const { packages } = LOCK_FILE.parse(JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")));
  const libraries = Object.entries(packages)
    .filter(([path, { link }]) => path.includes("node_modules/") && link !== true)
    .map(([path, { version, integrity }]) => `${path} ${version} ${integrity}`);
  return createHash("sha256").update(libraries.toSorted().join("\n")).digest("hex").slice(0, HASH_LENGTH);
}
