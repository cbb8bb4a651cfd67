/** The listener beside a real PostgreSQL with the same rows: each answer is equal, refused, or a difference that the guide documents. */
import { readFileSync } from "node:fs";
import { skipBecause } from "@patina/base/testing";
import type { WholeAgent } from "@patina/daemon/testing";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { FLEET_ROWS, FLEET_SCHEMA } from "./testing/fleet-rows.ts";
import { startAgent } from "./testing/postgres-agent.ts";
import { hasPostgres, type RealPostgres, startPostgres } from "./testing/real-postgres.ts";

const [BIGINT, DOUBLE, TEXT] = [20, 701, 25];
/** The guide documents these: the listener has one type each for integers, other numbers and text. */
const ANNOUNCED: Readonly<Record<number, number>> = { 21: BIGINT, 23: BIGINT, 1700: DOUBLE, 19: TEXT, 1043: TEXT };
const LINE = /^(.*?)(?: -- (refused|fails|invalid|differs)?(?:: (.*)| ?(\[.*))?)?$/;
const guide = readFileSync(new URL("../../../../ops/guide/reference/postgres.md", import.meta.url), "utf8")
  .replaceAll("`", "")
  .toLowerCase();

function casesIn(file: string): { sql: string; verdict: string; reason: string; values: unknown[] }[] {
  const lines = readFileSync(new URL(`testing/${file}`, import.meta.url), "utf8").split("\n");
  return lines
    .filter((line) => line !== "" && !line.startsWith("--"))
    .map((line) => {
      const [, sql = "", verdict = "equal", reason = "", values = "[]"] = LINE.exec(line) ?? [];
      return { sql, verdict, reason, values: JSON.parse(values) as unknown[] };
    });
}

/** The names and types of the columns, and the text of each cell. */
async function answerOf(client: pg.Client, text: string, values: unknown[]): Promise<object> {
  const types = { getTypeParser: () => String };
  const { fields, rows } = await client.query<(string | null)[]>({ text, values, types, rowMode: "array" });
  const oids = fields.map(({ dataTypeID }) => ANNOUNCED[dataTypeID] ?? dataTypeID);
  const lines = rows.map((row) =>
    JSON.stringify(row.map((cell, i) => (cell !== null && oids[i] === DOUBLE ? Number(cell).toPrecision(14) : cell))),
  );
  const isOrdered = /ORDER BY(?:[^()]|\([^()]*\))*$/.test(text);
  return { columns: fields.map(({ name }, i) => `${name} ${oids[i]}`), rows: isOrdered ? lines : lines.toSorted() };
}

describe("beside PostgreSQL", skipBecause(hasPostgres ? undefined : "not installed: postgresql"), () => {
  let agent: WholeAgent;
  let listener: pg.Client;
  let real: RealPostgres;

  beforeAll(async () => {
    real = await startPostgres();
    return real.stop;
  });

  beforeAll(async () => {
    agent = await startAgent(FLEET_SCHEMA);
    await real.client.query([FLEET_SCHEMA, ...FLEET_ROWS].join(";"));
    for (const rows of FLEET_ROWS) await agent.write(rows);
    listener = new pg.Client({ host: "127.0.0.1", port: agent.port, user: "anyone" });
    await listener.connect();
  });

  afterAll(async () => {
    await listener.end();
    await agent.stop();
  });

  describe.each(["ordinary.sql", "difficult.sql"])("%s", (file) => {
    for (const { sql, verdict, reason, values } of casesIn(file)) {
      test(`${verdict}: ${sql}`, async () => {
        const expected = await answerOf(real.client, sql, values).catch((thrown: unknown) => thrown);
        expect(expected instanceof Error, String(expected)).toBe(verdict === "fails" || verdict === "invalid");
        const answer = answerOf(listener, sql, values);
        if (verdict === "refused" || verdict === "invalid")
          await expect(answer).rejects.toMatchObject({ code: "0A000", hint: expect.any(String) });
        else if (expected instanceof pg.DatabaseError)
          await expect(answer).rejects.toMatchObject({ code: expected.code });
        else if (verdict === "equal") expect(await answer).toEqual(expected);
        else {
          expect(await answer).not.toEqual(expected);
          expect(guide.includes(reason.toLowerCase()), `the guide says that ${reason}`).toBe(true);
        }
      });
    }
  });
});
