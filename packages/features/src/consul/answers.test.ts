/** Callers share the blocking queries of an agent. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Catalog } from "@patina/view";
import { systemClock as clock } from "@patina/view-io";
import { expect, onTestFinished, test } from "vitest";
import { Answers } from "./answers.ts";
import { defaultConsulLimits } from "./limits.ts";

test("a lone caller may have all waiting queries, and its oldest is answered early for another caller", async () => {
  const catalog = new Catalog({ clock, rules, keepMs: 0, machinesMax: 1 });
  onTestFinished(() => catalog.close());
  const answers = new Answers(catalog, () => clock.monotonicMs());
  const wait = async (share: string): Promise<void> => {
    const gone = new AbortController();
    clients.push(gone);
    return answers.waitUntilTimeout(600_000, { share, gone: gone.signal });
  };
  const clients: AbortController[] = [];
  const [oldest, ...others] = Array.from({ length: defaultConsulLimits.waitingMax }, async () => wait("greedy"));
  await expect(wait("greedy")).rejects.toThrow("queries are waiting");
  const modest = wait("modest");
  await oldest;
  await expect(wait("greedy")).rejects.toThrow("queries are waiting");
  for (const gone of clients) gone.abort();
  await Promise.all([modest, ...others]);
});
