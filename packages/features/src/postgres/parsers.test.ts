/** The parsers of PostgreSQL's syntax and values survive any input. */
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { translate } from "./sql/translate.js";
import { commandsOf } from "./wire/commands.js";
import { PostgresError } from "./wire/errors.js";
import { Fields } from "./wire/messages.js";
import { parameterOf } from "./wire/parameters.js";

const QUERY = String.raw`SELECT a::text, E'x\n', $1::int8, (b)::varchar(3) FROM pg_catalog.pg_class c WHERE c.n ILIKE 'a' AND d ~ '^x' AND e OPERATOR(pg_catalog.~) 'y'`;

function readAsEveryType(bytes: Buffer): void {
  for (const oid of [0, 16, 17, 20, 25, 701, 1114, 1700]) {
    for (const isBinary of [false, true]) {
      try {
        parameterOf(bytes, oid, isBinary);
      } catch (thrown) {
        if (!(thrown instanceof PostgresError)) throw thrown;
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
  { name: "PostgreSQL's syntax", samples: [QUERY], parse: translate },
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
    samples: ["12345678", "-1.5", "\\x00ff"],
    parse: (_, bytes) => readAsEveryType(Buffer.from(bytes)),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});
