/** What Corrosion's clients get from a new agent whose only seed is down, and once that seed is back. */
import { eventually } from "@patina/daemon/testing";
import { expect, onTestFinished, test } from "vitest";
import { startAgent, urlOf } from "./testing/corrosion-agent.ts";
import { CorrosionClient } from "./testing/corrosion-client.ts";

const SCHEMA = "CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY);";
const HEADER = "patina-caught-up";
const REQUIRED = { [HEADER]: "required" };
const body = JSON.stringify("SELECT count(*) FROM jobs");

async function post(url: string, headers: Record<string, string> = {}): Promise<[number, string | null, string]> {
  const answer = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body,
  });
  return [answer.status, answer.headers.get(HEADER), await answer.text()];
}

test("an agent that has not caught up says so, and refuses only on request", async () => {
  const seed = await startAgent(SCHEMA);
  onTestFinished(async () => seed.stop());
  await seed.write("INSERT INTO jobs VALUES ('a')");
  await seed.daemon.stop();
  const agent = await startAgent(SCHEMA, { seed, isBehind: true });
  const client = new CorrosionClient(agent);
  onTestFinished(async () => (client.close(), agent.stop()));
  const queries = `${urlOf(agent)}/v1/queries`;

  expect(await post(queries)).toEqual([200, "false", expect.stringContaining('{"row":[1,[0]]}')]);
  const stream = await client.open({ path: "/v1/subscriptions", body });
  expect(stream).toMatchObject({ status: 200, headers: { [HEADER]: "false" } });
  expect((await client.open({ path: "/v1/subscriptions", body, headers: REQUIRED })).status).toBe(503);

  // The refusal is that of Patina's own API, in Corrosion's form.
  const [status, , problem] = await post(`${agent.daemon.apiUrl}/v1/queries`, REQUIRED);
  const { code, detail, hint } = JSON.parse(problem) as Record<string, string>;
  const error = `${detail} (${code}). ${hint}`;
  expect([code, ...(await post(queries, REQUIRED))]).toEqual(["not-ready", status, "false", JSON.stringify({ error })]);

  await seed.restart();
  await eventually(() => expect(agent.daemon.replica.may("serve")).toBe(true));
  expect(await post(queries, REQUIRED)).toEqual([200, null, expect.stringContaining('{"row":[1,[1]]}')]);
});

test("a query waits while the agent is fetching what it has missed", async () => {
  const seed = await startAgent(SCHEMA);
  onTestFinished(async () => seed.stop());
  const agent = await startAgent(SCHEMA, { seed });
  onTestFinished(async () => agent.stop());
  await agent.daemon.stop();
  await seed.write("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) INSERT INTO jobs SELECT i FROM n");
  await agent.restart(undefined, true);
  const answers = await Promise.all([urlOf(agent), agent.daemon.apiUrl].map(async (url) => post(`${url}/v1/queries`)));
  expect(answers).toEqual(Array(2).fill([200, null, expect.stringContaining('{"row":[1,[5000]]}')]));
});
