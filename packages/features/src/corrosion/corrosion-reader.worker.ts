/**
 * The entry point of the child process that runs SQL queries for clients of Corrosion, Fly.io's replicated SQLite
 * service. It is the agent's usual query process, with Corrosion's SQL functions and row format plugged in.
 */
import { serveQueries } from "@patina/queries";
import { corrosionDialect } from "./sql/dialect.ts";

serveQueries(corrosionDialect);
