/** The reader process for PostgreSQL's clients. */
import { serveQueries } from "@patina/queries";
import { postgresDialect } from "./sql/dialect.js";

serveQueries(postgresDialect);
