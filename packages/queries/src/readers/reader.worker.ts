/**
 * The entry point of the child processes that run the queries of Patina's own API, `POST /v1/queries`. It accepts one
 * read-only SELECT, and formats each row as a line of JSON; `serveQueries` does the rest. Queries run in a process so
 * that they can be killed, because SQLite cannot be interrupted in a thread.
 */
import { AppError, valueToJson } from "@patina/base";
import { addJsonContains, assertReadStatement, bindable, DeclaredSchema } from "@patina/database/threads";
import { serveQueries } from "./serve-queries.ts";

let declared: DeclaredSchema | undefined;

serveQueries({
  open: addJsonContains,
  start: (db, sql, sent) => {
    assertReadStatement(sql);
    declared ??= new DeclaredSchema(db);
    const statement = declared.connectionFor({ sql, params: sent }).prepare(sql);
    const params = declared.parametersOf(sql).valuesOf(sent, true);
    if (!statement.readonly || !statement.reader) {
      throw new AppError("sql-not-allowed", "the statement is not a read-only query", { hint: "Send one SELECT." });
    }
    const columns = statement.columns().map(({ name }) => name);
    statement.raw().safeIntegers(true);
    return { columns, rows: statement.iterate(...bindable({ sql, params })) };
  },
  line: (number, cells) => `{"row":[${number},${JSON.stringify(cells.map(valueToJson))}]}\n`,
});
