/**
 * Random schemas and queries at two whole agents, with gossip, threads, processes and HTTP, while both take writes. Whenever the writes
 * pause, every follower must come to hold what its query returns.
 */
import { request } from "node:http";
import { Rng, type SqlValue, valueToJson } from "@patina/base";
import { Follower, RandomQueries, RandomTables, resultOf } from "@patina/queries/testing";
import { expect, onTestFinished, test } from "vitest";
import { eventually, WholeAgent } from "../testing/whole-agent.ts";

/** `PATINA_PROOF=100 npm test -- proof/live-queries` follows 10,000 queries. */
const SCHEMAS = Number(process.env["PATINA_PROOF"] ?? 1);
const QUERIES_PER_AGENT = 50;
const PAUSES = 5;
const WRITES_PER_PAUSE = 15;

/** Returns the check of this follower. */
function follow(
  { daemon }: WholeAgent,
  { sql, params: drawn, isRanked }: ReturnType<RandomQueries["next"]>,
): () => void {
  const params = drawn.map((value) => (Number.isInteger(value) ? BigInt(Number(value)) : value)); // JSON has no 1.0.
  const follower = new Follower();
  const asking = request(`${daemon.apiUrl}/v1/subscriptions?ordered=${isRanked}`, { method: "POST" }, (response) => {
    response.setEncoding("utf8").on("data", (text: string) => follower.take(text));
  });
  asking.on("error", ({ message }) => (follower.error = message)).end(JSON.stringify([sql, params.map(valueToJson)]));
  onTestFinished(() => void asking.destroy());
  return () => {
    expect([follower.error, typeof follower.changeId], sql).toEqual([undefined, "number"]);
    expect(follower.rows(isRanked), sql).toEqual(resultOf(daemon.database.read(sql, params), isRanked));
  };
}

test.each(Array.from({ length: SCHEMAS }, (_, i) => 1_000_000 + i))("seed %i", async (seed) => {
  const rng = new Rng(seed);
  const schema = new RandomTables(rng);
  const queries = new RandomQueries(rng, schema);
  const first = await WholeAgent.start(schema.sql);
  const agents = [first, await WholeAgent.start(schema.sql, { seed: first })];
  for (const agent of agents) onTestFinished(async () => agent.stop());
  const checks = agents.flatMap((agent) =>
    Array.from({ length: QUERIES_PER_AGENT }, () => follow(agent, queries.next())),
  );
  const writeSome = async (agent: WholeAgent): Promise<void> => {
    const writes = Array.from({ length: WRITES_PER_PAUSE }, () => schema.write());
    for (const { sql, params } of writes) await agent.write(sql, params as SqlValue[]);
  };
  for (let pause = 0; pause < PAUSES; pause++) {
    await Promise.all(agents.map(writeSome));
    await eventually(() => expect(new Set(agents.map(({ daemon }) => daemon.database.digest())).size).toBe(1));
    for (const check of checks) await eventually(check);
  }
});
