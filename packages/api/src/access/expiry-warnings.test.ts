/** When a credential's end is worth a warning. */
import { expect, test } from "vitest";
import { countsAsUse, type ExpiringCredential, expiryWarningsText, isNearExpiry } from "./expiry-warnings.ts";

const DAY_MS = 86_400_000;

function daysOf(termDays: number, holds: typeof isNearExpiry): (number | undefined)[] {
  const days = Array.from({ length: 500 }, (_, day) => day + 0.5);
  const found = days.filter((day) => holds({ fromMs: 0, endMs: termDays * DAY_MS }, day * DAY_MS));
  return [found[0], found.at(-1)];
}

test.each([
  [365, [335.5, 394.5], [305.5, 364.5]],
  [90, [60.5, 119.5], [30.5, 89.5]],
  [6, [4.5, 7.5], [2.5, 5.5]],
  [1, [undefined, undefined], [undefined, undefined]],
])("a term of %i days has its days of warning, and those on which a use counts", (term, warned, used) => {
  expect([daysOf(term, isNearExpiry), daysOf(term, countsAsUse)]).toEqual([warned, used]);
});

test("the text names the five that end first, and keeps a name on one line", () => {
  const endings = [7, 6, 5, 4, 3, 2, 1].map((n): ExpiringCredential => ({
    kind: "token",
    id: `t${n}`,
    name: "a\nb",
    fromMs: 0,
    endMs: n,
  }));
  const text = expiryWarningsText(endings, "global", 1) ?? "";
  expect(text).toMatch(
    /^the token t1 of "a\\nb" expired .*extend t1 --global.* t2 .* expires .* t5 .*; 2 more expire soon$/,
  );
  expect(expiryWarningsText([], "iad", 0)).toBeUndefined();
});
