/**
 * The entry point of the child process that runs SQL queries for PostgreSQL clients. It is the agent's usual query
 * process, with the PostgreSQL dialect (`sql/dialect.ts`) plugged in.
 */
import { serveQueries } from "@patina/queries";
import { PostgresDialect } from "./sql/dialect.ts";

serveQueries(new PostgresDialect());
