/**
 * Lists the system tables, in which Patina keeps its own cluster-wide state, such as members, tokens and drains. Every
 * database has them, whatever the user's schema. They are replicated like user tables, but users cannot write to them.
 */
import { CHECKPOINTS_TABLE } from "./checkpoint-notes.ts";
import { MEMBERS_TABLE } from "./members.ts";
import { MOVES_TABLE } from "./moves.ts";
import { ORDERS_TABLE } from "./orders.ts";
import { REGISTRARS_TABLE } from "./registrars.ts";
import type { TableSchema } from "./table-schema.ts";
import { SCHEMAS_TABLE } from "./schema-history.ts";
import { TOKENS_TABLE } from "./tokens.ts";
import { WORKERS_TABLE } from "./workers.ts";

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
