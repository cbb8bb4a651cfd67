/** The store check needs no access beyond the prefixes that agents use. It looks at the other layout only if it may. */
import { ImitatedProvider } from "@patina/checkpoint/testing";
import { agentConfigSchema } from "@patina/daemon";
import { expect, onTestFinished, test, vi } from "vitest";
import { checkStore } from "./checkpoint-store.ts";

test("only the key records, prefixes under v1/ and the cluster's checkpoints in the other layout are listed", async () => {
  const provider = await ImitatedProvider.start();
  vi.stubEnv("AWS_ACCESS_KEY_ID", "test");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "test");
  onTestFinished(() => {
    provider.stop();
    vi.unstubAllEnvs();
  });
  const { shape } = agentConfigSchema;
  const config = {
    cluster: shape.cluster.parse({ name: "iad" }),
    checkpoint: shape.checkpoint.parse({ store: provider.url }),
  };
  await checkStore(config, undefined, undefined, "none", () => expect.unreachable("the store is not a directory"));
  const prefixes = provider.exchanges.filter(({ method }) => method === "LIST").map(({ key }) => key);
  expect(prefixes).toContain("v1/iad/check/");
  expect(prefixes.filter((prefix) => !prefix.startsWith("v1/"))).toEqual(["sealing/", "by-cluster/iad/v1/iad/m/"]);
});
