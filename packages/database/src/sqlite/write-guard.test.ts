/** After a failed write the file's contents are uncertain, so no later write is tried. Only after a full disk may writes resume. */
import { AppError } from "@patina/base";
import { Database } from "@patina/sqlite";
import { expect, test } from "vitest";
import { WriteGuard } from "./write-guard.ts";

test("a store that failed refuses every later write with the same error, without trying it", () => {
  const guard = new WriteGuard("/there/is/no/such.db", 0);
  const failure = new AppError("store-failed", "the disk is full");
  const fail = (): never => {
    throw failure;
  };
  expect(guard.write(() => 1)).toBe(1);
  expect(() => guard.read(fail)).toThrow(failure);
  let hasTried = false;
  expect(() => guard.write(() => (hasTried = true))).toThrow(failure);
  expect(hasTried).toBe(false);
});

test.each([
  [["SQLITE_FULL"], "full"],
  [["SQLITE_IOERR_FSYNC"], "doubtful"],
  [["SQLITE_IOERR_SHMSIZE"], "doubtful"],
  [["SQLITE_READONLY"], "doubtful"],
  [["SQLITE_FULL", "SQLITE_IOERR_READ"], "doubtful"],
  [["SQLITE_IOERR_FSYNC", "SQLITE_FULL"], "doubtful"],
  [["SQLITE_CORRUPT"], undefined],
  [["SQLITE_FULL", "SQLITE_CORRUPT"], undefined],
])("after %s the disk is %s, and writes resume only if it is full", (codes, trouble) => {
  const guard = new WriteGuard("/there/is/no/such.db", 0);
  for (const code of codes) {
    const fail = (): never => {
      throw new Database.SqliteError("it fails", code);
    };
    expect(() => guard.read(fail)).toThrow(AppError);
  }
  expect(guard.trouble).toBe(trouble);
  expect([guard.resume(), guard.failure === undefined]).toEqual([trouble === "full", trouble === "full"]);
});
