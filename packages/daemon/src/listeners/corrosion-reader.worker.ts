/** The reader process for Corrosion's clients. */
import { corrosionDialect } from "@patina/corrosion";
import { serveQueries } from "@patina/queries";

serveQueries(corrosionDialect);
