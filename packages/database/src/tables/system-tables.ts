/**
 * Lists the system tables, in which Patina keeps its own cluster-wide state, such as members, tokens and drains. Every
 * database has them, whatever the user's schema. They are replicated like user tables, but users cannot write to them.
 */
import { CHECKPOINTS_TABLE } from "./checkpoint-notes.js";
import { MEMBERS_TABLE } from "./members.js";
import { MOVES_TABLE } from "./moves.js";
import { ORDERS_TABLE } from "./orders.js";
import { REGISTRARS_TABLE } from "./registrars.js";
import type { TableSchema } from "./table-schema.js";
import { SCHEMAS_TABLE } from "./schema-history.js";
import { TOKENS_TABLE } from "./tokens.js";
import { WORKERS_TABLE } from "./workers.js";

export const SYSTEM_TABLES: readonly TableSchema[] = [
  SCHEMAS_TABLE,
  MEMBERS_TABLE,
  CHECKPOINTS_TABLE,
  WORKERS_TABLE,
  MOVES_TABLE,
  TOKENS_TABLE,
  ORDERS_TABLE,
  REGISTRARS_TABLE,
];
