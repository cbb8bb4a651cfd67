/** The second half of the first steps, on hosts without peculiarities. */
import { needsRealNetwork } from "@patina/testkit";
import { test } from "vitest";
import { AsPrinted } from "../testing/as-printed.ts";
import { FIRST_HOSTS, followFirstSteps } from "../testing/first-steps.ts";

test("the first steps work as printed", { ...needsRealNetwork("haproxy", "curl"), timeout: 400_000 }, async () => {
  await followFirstSteps(await AsPrinted.start(FIRST_HOSTS));
});
