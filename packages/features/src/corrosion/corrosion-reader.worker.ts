/**
 * The entry point of the child process that runs SQL queries for Corrosion's clients. It is the agent's usual query
 * process, with Corrosion's SQL dialect (`sql/dialect.ts`) plugged in.
 */
import { serveQueries } from "@patina/queries";
import { corrosionDialect } from "./sql/dialect.js";

serveQueries(corrosionDialect);
