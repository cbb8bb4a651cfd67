/** Converts CSV fields to values of their column, and refuses fields that do not fit. */
import { must } from "@patina/base";
import { parseSchema } from "@patina/database";
import { expect, test } from "vitest";
import { ColumnNames } from "./column-names.ts";
import { csvValue } from "./csv-value.ts";

const { tables } = parseSchema(`CREATE TABLE t (
  id TEXT NOT NULL PRIMARY KEY, name TEXT, label TEXT NOT NULL DEFAULT 'x', n INTEGER, m INTEGER NOT NULL DEFAULT 7,
  r REAL, d DECIMAL(9, 2), b BLOB);`);
const names = new ColumnNames(must(tables[0], "a table"));
const column = (name: string) => must(names.find(name), name);

test.each([
  ["text without changes, also spaces and digits", "name", " 007 ", false, " 007 "],
  ["an empty field of a nullable text column to NULL", "name", "", false, null],
  ["empty quotes to empty text", "name", "", true, ""],
  ["an empty field of a NOT NULL text column to empty text", "label", "", false, ""],
  ["a whole number", "n", " -12 ", false, -12],
  ["a whole number too large for JSON without loss", "n", "9223372036854775807", false, "9223372036854775807"],
  ["a truth value to a number", "n", "TRUE", false, 1],
  ["an empty field of a nullable number column to NULL", "n", "", false, null],
  ["an empty field of a NOT NULL number column to its default", "m", "", false, undefined],
  ["a real number", "r", "-1.5e3", false, -1500],
  ["a decimal", "d", "12.50", false, 12.5],
  ["a whole number as pandas writes it", "n", "4.0", false, 4],
  ["hexadecimal digits to bytes", "b", "00ff", false, [0, 255]],
])("converts %s", (_what, name, text, isQuoted, value) => {
  expect(csvValue(column(name), { text, isQuoted }, { delimiter: "," })).toEqual(value);
});

test.each([
  ["n", "1.5"],
  ["n", "twelve"],
  ["n", "0x10"],
  ["r", "1,5"],
  ["r", "NaN"],
  ["b", "f"],
  ["d", "n/a"],
  ["d", "$5.00"],
  ["d", "(5.00)"],
  ["d", "1,234.50"],
  ["n", "1.000"],
  ["n", "1.23457E+11"],
])("refuses for column %s the field %s", (name, text) => {
  expect(() => csvValue(column(name), { text, isQuoted: false }, { delimiter: "," })).toThrow(
    expect.objectContaining({ code: "bad-request", details: { field: name } }) as Error,
  );
});
