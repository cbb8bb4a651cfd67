/** The reader process for PostgreSQL's clients. */
import { serveQueries } from "@patina/queries";
import { PostgresDialect } from "./sql/dialect.js";

serveQueries(new PostgresDialect());
