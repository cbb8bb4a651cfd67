/** The reader process for Corrosion's clients. */
import { serveQueries } from "@patina/queries";
import { corrosionDialect } from "./sql/dialect.js";

serveQueries(corrosionDialect);
