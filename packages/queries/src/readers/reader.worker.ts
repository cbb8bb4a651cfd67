/** The reader process of Patina's own API. It is a process, because nothing can interrupt SQLite in a thread. */
import { AppError, valueToJson } from "@patina/base";
import { assertReadStatement, bindable } from "@patina/database/threads";
import { serveQueries } from "./serve-queries.js";

serveQueries({
  start: (db, sql, params) => {
    assertReadStatement(sql);
    const statement = db.prepare(sql);
    if (!statement.readonly || !statement.reader) {
      throw new AppError("sql-not-allowed", "the statement is not a read-only query", { hint: "Send one SELECT." });
    }
    const columns = statement.columns().map(({ name }) => name);
    statement.raw().safeIntegers(true);
    return { columns, rows: statement.iterate(...bindable({ sql, params })) };
  },
  line: (number, cells) => `{"row":[${number},${JSON.stringify(cells.map(valueToJson))}]}\n`,
});
