/**
 * Loads better-sqlite3 in a version that runs here. Version 13 brings prebuilt modules, but crashes on Node before 22.14. Version
 * 12 serves wherever the build has compiled it into `native/`. No other file may import either of them. This package must not open
 * a database or choose its settings.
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

/** Searches upwards, because this code runs from its package and from bundles at several depths. */
function findCompiled(): string | undefined {
  for (let dir = dirname(fileURLToPath(import.meta.url)); dir !== dirname(dir); dir = dirname(dir)) {
    const found = COMPILED.find((path) => existsSync(join(dir, path)));
    if (found !== undefined) return join(dir, found);
    if (existsSync(join(dir, "ops/cli/bin/patina.js"))) break; // Directories above Patina's own may belong to anybody.
  }
  return undefined;
}
