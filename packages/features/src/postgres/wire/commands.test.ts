/** A session command is rejected only if it asks for an isolation level above READ COMMITTED. */
import { expect, test } from "vitest";
import { commandsOf } from "./commands.ts";

test.each([
  "SET application_name = 'serializable'",
  "SET search_path = isolation, serializable",
  "SAVEPOINT repeatable",
  "BEGIN ISOLATION LEVEL READ COMMITTED",
])("%s is accepted", (sql) => {
  expect(commandsOf(sql)).toMatchObject([{ kind: "session" }]);
});

test.each([
  "BEGIN ISOLATION LEVEL SERIALIZABLE",
  "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ",
  "SET default_transaction_isolation = 'repeatable read'",
  "SET LOCAL transaction_isolation TO serializable",
])("%s is rejected", (sql) => {
  expect(() => commandsOf(sql)).toThrow("each query reads a snapshot of its own");
});
