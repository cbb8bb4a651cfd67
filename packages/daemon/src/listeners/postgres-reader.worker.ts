/** The reader process for PostgreSQL's clients. */
import { postgresDialect } from "@patina/postgres";
import { serveQueries } from "@patina/queries";

serveQueries(postgresDialect);
