/**
 * Loads better-sqlite3, which ships prebuilt native modules. All other code must import SQLite from this package. The
 * package itself neither opens a database nor chooses its settings.
 */
import { createRequire } from "node:module";
import type Sqlite from "better-sqlite3";

export type Database = Sqlite.Database;
export type PreparedStatement<Params extends unknown[] | object = unknown[], Row = unknown> = Sqlite.Statement<
  Params,
  Row
>;

/** With an older version of Node-API, the native module crashes the process without a message. */
const NODE_API_MIN = 10;

if (Number(process.versions["napi"]) < NODE_API_MIN)
  throw new Error(`Patina cannot run on Node.js ${process.versions.node}. Install Node.js 26 or later.`);

// The library finds its native module beside its own files, so it must stay out of the bundles.
const require = createRequire(import.meta.url);
export const Database = require("better-sqlite3") as typeof Sqlite;
