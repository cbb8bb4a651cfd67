/** The parsers of PostgreSQL's syntax and values survive any input. */
import { AppError } from "@patina/base";
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { compileStatement } from "./compiler/statement.ts";
import { parameterOf } from "./values/parameters.ts";
import { regExpOf } from "./values/patterns.ts";
import { commandsOf } from "./wire/commands.ts";
import { PostgresError } from "./wire/errors.ts";
import { Fields } from "./wire/messages.ts";

const QUERY = String.raw`SELECT a::text, E'x\n', $1::int8, (b)::varchar(3) FROM pg_catalog.pg_class c WHERE c.n ILIKE 'a' AND d ~ '^x' AND e OPERATOR(pg_catalog.~) 'y'`;

const QUERIES = [
  QUERY,
  `WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT CASE WHEN i IN (1, 0x2) THEN -1.5e3 END, count(*) FILTER (WHERE true)
   OVER (PARTITION BY a ORDER BY u.b DESC ROWS 1 PRECEDING) FROM r LEFT JOIN (t JOIN t u USING (a)) ON i = ANY($1) ORDER BY 1 LIMIT 2`,
  "SELECT extract(epoch from now() - interval '1 month 02:00'), date '2024-03-01' + 1, round(1.5, 1), x'01', $q$a$q$, (VALUES (1)) /* c */",
];
const TABLE = { sql: "t", columns: ["a", "b", "d", "e", "n"].map((name) => ({ name, type: "text" as const })) };
const WORLD = { tableOf: () => TABLE, now: "2024-03-01 10:00:00" };

const OIDS = [0, 16, 17, 20, 25, 701, 1009, 1016, 1082, 1114, 1184, 1186, 1700, 2950, 3802];

/** Each input is read as a third of the types, since a refusal takes long to make. */
function readAsManyTypes(bytes: Buffer): void {
  const third = bytes.reduce((sum, byte) => sum + byte, 0) % 3;
  for (const oid of OIDS.filter((_, i) => i % 3 === third)) {
    for (const isBinary of [false, true]) {
      try {
        parameterOf(bytes, oid, isBinary);
      } catch (thrown) {
        if (!(thrown instanceof AppError)) throw thrown;
      }
    }
  }
}

const PARSERS: readonly Parser[] = [
  {
    name: "PostgreSQL's commands",
    samples: [QUERY, 'BEGIN; SHOW server_version; DEALLOCATE "a"; END'],
    refusal: PostgresError,
    parse: commandsOf,
  },
  { name: "PostgreSQL's syntax", samples: QUERIES, parse: (sql) => compileStatement(sql, ["unknown"], WORLD) },
  {
    name: "PostgreSQL's patterns",
    samples: [String.raw`(?i)^[[:digit:]a-c\]]{1,2}\y(a|\.)*$`],
    parse: (text) => regExpOf(text, false),
  },
  {
    name: "PostgreSQL's fields",
    samples: ["name\0\0\u0002\0\0\0\u0001\0\0\0\u0002"],
    refusal: PostgresError,
    parse: (_, bytes) => {
      const fields = new Fields(Buffer.from(bytes));
      return [fields.text(), fields.list(() => fields.int32())];
    },
  },
  {
    name: "PostgreSQL's values",
    samples: ["12345678", "-1.5", "\\x00ff", "2024-03-01T10:00:00.5+02:00", "1 day -02:30", '{a,"b c",NULL}'],
    parse: (_, bytes) => readAsManyTypes(Buffer.from(bytes)),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});
