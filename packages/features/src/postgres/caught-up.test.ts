/** What PostgreSQL's clients get from a new agent whose only seed is down, and once that seed is back. */
import { eventually } from "@patina/daemon/testing";
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { startAgent } from "./testing/postgres-agent.ts";

const SCHEMA = "CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY);";
const WARNING = {
  severity: "WARNING",
  code: "01000",
  message: expect.stringContaining("has not caught up"),
  hint: expect.stringContaining("another agent"),
};

test("an agent that has not caught up gives its rows with one warning for each query", async () => {
  const seed = await startAgent(SCHEMA);
  onTestFinished(async () => seed.stop());
  await seed.write("INSERT INTO jobs VALUES ('a')");
  await seed.daemon.stop();
  const agent = await startAgent(SCHEMA, { seed, isBehind: true });
  const client = new pg.Client({ host: "127.0.0.1", port: agent.port, user: "anyone" });
  onTestFinished(async () => (await client.end(), agent.stop()));
  await client.connect();
  const notices: unknown[] = [];
  client.on("notice", (notice) => notices.push(notice));
  const answerTo = async (sql: string, values?: unknown[]): Promise<object> => {
    const { rows } = await client.query(sql, values);
    return { rows, notices: notices.splice(0) };
  };

  const behind = { rows: [{ count: "0" }], notices: [WARNING] };
  expect(await answerTo("BEGIN")).toEqual({ rows: [], notices: [] });
  expect(await answerTo("SELECT count(*) FROM jobs")).toMatchObject(behind);
  expect(await answerTo("SELECT count(*) FROM jobs WHERE id = $1", ["a"])).toMatchObject(behind);

  await seed.restart();
  await eventually(() => expect(agent.daemon.replica.may("serve")).toBe(true));
  expect(await answerTo("SELECT count(*) FROM jobs")).toEqual({ rows: [{ count: "1" }], notices: [] });
});
