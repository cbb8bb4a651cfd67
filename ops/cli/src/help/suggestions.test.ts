/** Suggested commands reach the same fleet, and survive the shell. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { addFleetFlag, shellQuoteSql } from "./suggestions.ts";

test.each([
  ["patina status", {}, "patina status --fleet 'my fleet'"],
  ["patina status", { PATINA_FLEET: "my fleet" }, "patina status"],
  ["patina apps explain -- -a", {}, "patina apps explain --fleet 'my fleet' -- -a"],
  ["patina apps explain 'a -- b'", {}, "patina apps explain 'a -- b' --fleet 'my fleet'"],
  ["patina fleet renew", {}, "patina fleet renew"],
])("%s with %j", (command, env, wanted) => {
  expect(addFleetFlag(command, { fleet: "my fleet" }, env)).toBe(wanted);
});

test.each(["app = 'web'", "app = '$(echo x)'", "app = '`echo x`'", `app = 'a"b\\'`])(
  "a shell leaves %s alone",
  (sql) => {
    expect(execFileSync("sh", ["-c", `printf %s ${shellQuoteSql(sql)}`], { encoding: "utf8" })).toBe(sql);
  },
);
