/** How many results in a row change a status. */
import { expect, test } from "vitest";
import { addResult, firstTally } from "./tally.ts";

const STATUS = { p: "passing", w: "warning", c: "critical" } as const;

test.each([
  ["Consul's defaults", [1, 1, 1], "pccpw", "pccpw"],
  ["Patina's defaults", [1, 3, 3], "pccpcccp", "ppppppcp"],
  ["successes before passing", [2, 1, 1], "cpcppc", "ccccpc"],
  ["a warning before the failure", [1, 2, 3], "pcccp", "ppwcp"],
  ["the first result is final", [5, 5, 5], "pc", "pp"],
])("%s", (_, [successesToPass = 0, failuresToWarn = 0, failuresToFail = 0], results, statuses) => {
  const check = { successesToPass, failuresToWarn, failuresToFail };
  let tally = firstTally(check, { status: "critical", output: "" }, true);
  const seen = results.replaceAll(/./g, (letter) => {
    tally = addResult(check, tally, { status: STATUS[letter as keyof typeof STATUS], output: "" });
    return tally.status.charAt(0);
  });
  expect(seen).toBe(statuses);
});
