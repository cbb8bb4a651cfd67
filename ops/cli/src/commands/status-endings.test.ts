/** `patina status` stays one screen when every agent has the same warning. */
import { expect, test } from "vitest";
import { foldRepeats } from "./status-endings.js";

test("a warning of more than three agents gets one line", () => {
  const said = (count: number, text: string): string[] => Array.from({ length: count }, (_, n) => `iad w${n}: ${text}`);
  expect(foldRepeats([...said(50, "a: b"), ...said(3, "c")])).toEqual(["iad w0 and 49 others: a: b", ...said(3, "c")]);
});
