/**
 * Loads a version of better-sqlite3 that works on the running Node.js. Version 13 ships prebuilt native modules, but
 * crashes on Node.js before 22.14. Version 12 is used instead wherever the build has compiled it into `native/`.
 *
 * All other code must import SQLite from this package. The package itself neither opens a database nor chooses its
 * settings.
 */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type Sqlite from "better-sqlite3";
import Sqlite12 from "better-sqlite3-12";

export type Database = Sqlite.Database;
export type PreparedStatement<Params extends unknown[] | object = unknown[], Row = unknown> = Sqlite.Statement<
  Params,
  Row
>;

/** The Node-API version that better-sqlite3 13 needs. */
const NODE_API_MIN = 10;
const STEM = `native/${process.platform}-${process.arch}-${process.versions.modules}/better_sqlite3-12.11.1`;
/** Written by ops/dev/build/sqlite.mjs. The fully optimised module is preferred. */
const COMPILED = [`${STEM}.node`, `${STEM}.quick.node`];

export const Database: typeof Sqlite = load();

function load(): typeof Sqlite {
  const nativeBinding = findCompiled();
  if (nativeBinding !== undefined) {
    return class extends Sqlite12 {
      constructor(file?: string | Buffer, options?: Sqlite.Options) {
        super(file, { ...options, nativeBinding });
      }
    } as typeof Sqlite;
  }
  if (Number(process.versions["napi"]) >= NODE_API_MIN) {
    const require = createRequire(import.meta.url);
    return require("better-sqlite3") as typeof Sqlite;
  }
  throw new Error(
    `this package has no SQLite for Node ${process.versions.node}: use Node 22.14 or later, or install Patina from its git URL, which compiles SQLite`,
  );
}

/** Searches the parent directories for a compiled module, because this code also runs from bundles at other depths. */
function findCompiled(): string | undefined {
  for (let dir = dirname(fileURLToPath(import.meta.url)); dir !== dirname(dir); dir = dirname(dir)) {
    const found = COMPILED.find((path) => existsSync(join(dir, path)));
    if (found !== undefined) return join(dir, found);
    // Stop at Patina's root. Another user could place a malicious module in a directory above it.
    if (existsSync(join(dir, "ops/cli/bin/patina.js"))) break;
  }
  return undefined;
}
