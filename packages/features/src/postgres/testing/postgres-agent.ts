/** An agent in the test's process, with the listener for PostgreSQL's clients. */
import { type Wanted, WholeAgent } from "@patina/daemon/testing";
import type * as Built from "../feature.ts";

/** The built file, since it starts processes from built files. */
const built = new URL("../../../dist/postgres/feature.js", import.meta.url);
const { postgres: feature } = (await import(built.href)) as typeof Built;

export async function startAgent(schemaSql: string, wanted: Wanted = {}): Promise<WholeAgent> {
  return WholeAgent.start(schemaSql, { feature, sections: (address) => ({ postgres: { address } }), ...wanted });
}
