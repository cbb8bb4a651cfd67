/** `patina apps explain` suggests removing the workers that are listed without contact. */
import { expect, test } from "vitest";
import { isListedWithoutContact } from "./state-responses.ts";

test("a lone survivor reports the workers that it cannot hear, but a borrowing worker does not", () => {
  expect(isListedWithoutContact({ agent: "unheard" }, { canBorrow: false })).toBe(true);
  expect(isListedWithoutContact({ agent: "unheard" }, { canBorrow: true })).toBe(false);
  expect(isListedWithoutContact({ agent: "running" }, { canBorrow: false })).toBe(false);
});
