/** What may wait for a client that is not reading. */
import { expect, test } from "vitest";
import { LiveClient } from "./client.ts";

async function afterRuns(runs: readonly (number | undefined)[]): Promise<unknown> {
  const bounds = { clientLinesMax: 2, clientBytesMax: 100, keepAliveMs: 60_000 };
  const client = new LiveClient(bounds, {
    head: "",
    fetchRows: undefined,
    hasBareErrors: true,
    onGone: () => undefined,
  });
  for (const run of runs) client.push("a\nb\n", 2, 4, run);
  const { value } = await client.next();
  await client.return();
  return value;
}

test("the changes of one whole run always fit, and those of the next one count", async () => {
  expect(await afterRuns([undefined, 1, 1, 1])).toBe("a\nb\n".repeat(4));
  expect(await afterRuns([1, 1, 2, 2])).toMatch(/^{"error":"lagged[^"]*"}\n$/);
});
