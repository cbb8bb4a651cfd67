/** An agent in the test's process, with the listener for PostgreSQL's clients. */
import { type Wanted, WholeAgent } from "@patina/daemon/testing";
import { postgres as feature } from "../feature.ts";

export async function startAgent(schemaSql: string, wanted: Wanted = {}): Promise<WholeAgent> {
  return WholeAgent.start(schemaSql, { feature, sections: (address) => ({ postgres: { address } }), ...wanted });
}
